# Generated code is its own library, because it is not free of warnings. Only wire and api depend on it.
# protoc-c, which does the same without protoc, is deprecated.
protoc = find_program('protoc', 'protoc-c')
proto_sources = []
proto_headers = []
foreach name : ['peer', 'admin', 'etcd']
  generated = custom_target(name + '.pb-c',
    input: name + '.proto',
    output: [name + '.pb-c.c', name + '.pb-c.h'],
    command: [protoc, '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])
  proto_sources += generated
  proto_headers += generated[1]
endforeach
proto_lib = static_library('proto', proto_sources,
  dependencies: protobuf_c,
  override_options: ['warning_level=0', 'werror=false'])
proto = declare_dependency(link_with: proto_lib,
  sources: proto_headers,
  include_directories: include_directories('.'),
  dependencies: protobuf_c)
