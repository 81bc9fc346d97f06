supervisor_needs = [client, node, rules]
supervisor_lib = static_library('supervisor',
  'process/aide.c', 'process/caller.c', 'process/checker.c', 'process/family.c', 'process/guard.c', 'process/job.c',
  'process/last_line.c', 'process/leftovers.c', 'process/pin.c', 'process/relay.c', 'process/spawn.c',
  'lockfile/foreign_keys.c', 'lockfile/lock_file.c', 'lockfile/script_doubts.c', 'lockfile/script_text.c',
  'lockfile/script_traps.c',
  'address/address.c', 'address/announce.c', 'address/borrowed.c', 'address/cidr.c', 'address/filter.c',
  'address/host.c', 'address/netlink.c', 'address/others.c', 'address/probe.c', 'address/source.c',
  'address/spelling.c', 'address/timely.c',
  'units/drop_in.c', 'units/gate.c', 'units/mount_users.c', 'units/packages.c', 'units/steward.c',
  'units/systemctl.c', 'units/units.c',
  'check.c', 'commands.c', 'details.c', 'doubts.c', 'dry_run.c', 'loop.c', 'notifier.c', 'once.c', 'program.c',
  'reader.c', 'record.c', 'reload.c', 'reload_socket.c', 'route.c', 'route_memo.c', 'service.c', 'uplink.c',
  include_directories: inc, dependencies: [supervisor_needs, libmnl], c_args: warnings)
supervisor = declare_dependency(link_with: supervisor_lib, include_directories: inc, dependencies: supervisor_needs)
pin_script = meson.current_source_dir() / 'process/pin.ld'
