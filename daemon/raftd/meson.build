# A library of the files that have unit tests of their own. They need none of the others.
raftd_parts_lib = static_library('raftd_parts', 'lock_list.c', 'evlog.c', 'holders.c', 'metrics.c', 'report.c',
  'requests.c', 'stall.c', 'stop.c', 'systemd.c',
  include_directories: inc, dependencies: [base, health, native, node, wire, libevent], c_args: warnings)
raftd_parts = declare_dependency(link_with: raftd_parts_lib, include_directories: inc,
  dependencies: [base, health, native, node, wire, libevent])
raftd_exe = executable('raftd',
  'addresses.c', 'answers.c', 'api.c', 'backup.c', 'certs.c', 'claims.c', 'commands.c', 'checkpoint.c', 'health.c', 'inbox.c',
  'log_disk.c', 'main.c', 'membership.c', 'notes.c', 'open.c', 'reload.c', 'slots.c',
  'history.c', 'overview.c', 'start_progress.c', 'status.c', 'turn.c', 'view.c', 'web.c',
  include_directories: inc,
  dependencies: [raftd_parts, admin, api, config, monitor, net, node, store, wire, libevent],
  c_args: warnings, install: true, install_dir: get_option('sbindir'))
