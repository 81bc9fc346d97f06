supervisor_needs = [client, node, rules]
supervisor_lib = static_library('supervisor',
  'process/attach_runner.c', 'process/checker.c', 'process/family.c', 'process/guard.c', 'process/job.c',
  'process/last_line.c', 'process/leftovers.c', 'process/pin.c', 'process/relay.c', 'process/runner.c',
  'process/spawn.c', 'process/subprocess.c',
  'lockfile/keepalived_keywords.c', 'lockfile/lock_file.c', 'lockfile/script_lint.c', 'lockfile/script_text.c',
  'lockfile/script_warnings.c',
  'address/address.c', 'address/announce.c', 'address/keepalived_address.c', 'address/cidr.c', 'address/filter.c',
  'address/host.c', 'address/netlink.c', 'address/other_hosts.c', 'address/probe.c', 'address/source.c',
  'address/address_option.c', 'address/deadline_send.c',
  'units/drop_in.c', 'units/gate.c', 'units/gate_text.c', 'units/mount_users.c', 'units/packages.c',
  'units/journal.c', 'units/reset.c', 'units/systemctl.c', 'units/unit_manager.c', 'units/units.c',
  'check.c', 'commands.c', 'help_text.c', 'dry_run.c', 'free_units.c', 'loop.c', 'notifier.c', 'once.c', 'program.c',
  'lock_file_reader.c', 'run_record.c', 'reload.c', 'reload_socket.c', 'route.c', 'route_cache.c', 'service.c', 'uplink.c',
  'unsupervised.c', 'warnings.c',
  include_directories: inc, dependencies: [supervisor_needs, libmnl], c_args: warnings)
supervisor = declare_dependency(link_with: supervisor_lib, include_directories: inc, dependencies: supervisor_needs)
pin_script = meson.current_source_dir() / 'process/pin.ld'
