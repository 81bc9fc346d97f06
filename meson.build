project('raftd', 'c',
  version: '0.3.0',
  license: 'MIT',
  meson_version: '>=1.0',
  default_options: ['c_std=gnu11', 'warning_level=2', 'buildtype=debugoptimized', 'b_ndebug=false', 'b_pie=true'])

cc = meson.get_compiler('c')
fs = import('fs')

warnings = cc.get_supported_arguments(
  '-Wpedantic', '-Wshadow', '-Wconversion', '-Wsign-conversion', '-Wstrict-prototypes',
  '-Wmissing-prototypes', '-Wold-style-definition', '-Wpointer-arith', '-Wcast-qual',
  '-Wcast-align=strict', '-Wwrite-strings', '-Wformat=2', '-Wundef', '-Wvla', '-Wswitch-enum',
  '-Wimplicit-fallthrough', '-Wnull-dereference', '-Wlogical-op', '-Wduplicated-cond',
  '-Wduplicated-branches')
hardening = cc.get_supported_arguments(
  '-fstack-protector-strong', '-fstack-clash-protection', '-fcf-protection')
if get_option('b_sanitize') == 'none' and get_option('optimization') != '0'
  hardening += ['-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=2']
endif
if get_option('b_sanitize').contains('undefined')
  add_project_arguments('-fno-sanitize-recover=undefined', language: 'c')
endif
if get_option('b_sanitize').contains('address')
  add_project_arguments('-DMEM_CACHE_BLOCKS=0', language: 'c')
endif
add_project_arguments('-D_GNU_SOURCE', '-DRAFTD_VERSION="@0@"'.format(meson.project_version()), language: 'c')
add_project_arguments(hardening, language: 'c')
# Static libraries are built with -fPIC, for which gcc would inline no public function.
add_project_arguments(cc.get_supported_arguments('-fno-semantic-interposition'), language: 'c')
add_project_link_arguments(cc.get_supported_link_arguments('-Wl,-z,relro,-z,now'), language: 'c')

inc = include_directories('daemon')

libevent = dependency('libevent_core')
libevent_extra = dependency('libevent_extra')
protobuf_c = dependency('libprotobuf-c')
lmdb = dependency('lmdb')
inih = dependency('inih')
libbsd = dependency('libbsd')
libmd = dependency('libmd')
libmnl = dependency('libmnl')
openssl = dependency('openssl', version: '>=3.0')
jansson = dependency('jansson')
http_parser = cc.find_library('http_parser', has_headers: ['http_parser.h'])
nghttp2 = dependency('libnghttp2')
# Debian 12 has these limits as backports, so the version says nothing.
if not cc.has_function('nghttp2_option_set_max_continuations', dependencies: nghttp2)
  error('this libnghttp2 has no limits for floods of frames; install its security updates, or version 1.61')
endif
ncurses = dependency('ncursesw')
threads = dependency('threads')

subdir('proto')
# Rooms, lowest first: an arrow only points up this list (scripts/check-includes).
subdir('daemon/base')
subdir('daemon/health')
subdir('daemon/raft')
subdir('daemon/state')
subdir('daemon/node')
subdir('daemon/wire')
subdir('daemon/call')
subdir('daemon/native')
subdir('daemon/etcd')
subdir('daemon/store')
subdir('daemon/net')
subdir('daemon/owners')
subdir('daemon/admin')
subdir('daemon/http')
subdir('daemon/monitor')
subdir('daemon/dns')
subdir('daemon/api')
subdir('daemon/config')
subdir('daemon/raftd')
subdir('daemon/raftctl')
subdir('daemon/manual')
subdir('conf')
if get_option('tests')
  cmocka = dependency('cmocka')
  subdir('tests')
endif
