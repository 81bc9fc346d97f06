# Everything but main(), so that the tests can link it.
raftctl_sources = files(
  'commands.c', 'drain.c', 'help.c',
  # what commands share, and the commands that ask raftd
  'client/answer.c', 'client/batch.c', 'client/call.c', 'client/changes.c', 'client/client.c', 'client/command.c',
  'client/error.c', 'client/key_text.c', 'client/keys.c', 'client/many_keys.c', 'client/options.c', 'client/output.c',
  'client/pipeline.c', 'client/progress_line.c', 'client/settings.c', 'client/status.c', 'client/terminal.c',
  'client/new_user.c', 'client/verdict.c', 'client/leases.c', 'client/watch.c', 'client/watch_key.c', 'client/words.c',
  'client/holders.c', 'client/import.c', 'client/lock_state.c', 'client/moves.c', 'client/resumed.c',
  'client/key_json.c', 'client/key_list.c', 'client/version.c',
  'client/node_config.c',
  # the processes of a program
  'process/aide.c', 'process/checker.c', 'process/family.c', 'process/guard.c', 'process/job.c', 'process/relay.c', 'process/spawn.c',
  # follow
  'follow/follow.c', 'follow/hook.c', 'follow/hook_list.c', 'follow/round.c', 'follow/stream.c',
  # exec and lock: the supervisor's loop and its resources
  'sidecar/check.c', 'sidecar/commands.c', 'sidecar/details.c', 'sidecar/uplink.c', 'sidecar/loop.c', 'sidecar/program.c',
  'client/lock_file.c',
  'sidecar/notifier.c', 'sidecar/service.c',
  # the units of a lock
  'units/gate.c', 'units/steward.c', 'units/systemctl.c', 'units/units.c',
  # the floating address of a lock
  'address/address.c', 'address/announce.c', 'address/cidr.c', 'address/host.c', 'address/netlink.c', 'address/probe.c',
  'address/filter.c', 'address/others.c', 'address/source.c', 'address/timely.c',
  # once
  'top/runs.c', 'sidecar/once.c', 'sidecar/record.c', 'once.c',
  # top, locks and history
  'top/cells.c', 'top/details.c', 'top/feed.c', 'top/layout.c', 'top/lists.c', 'top/locks.c', 'top/picture.c',
  'top/rates.c', 'top/screen.c', 'top/top.c', 'top/view.c',
  # backups and data directories
  'data/backup.c', 'data/backup_file.c', 'data/check.c', 'data/child.c', 'data/look.c', 'data/numbers.c',
  'data/details.c', 'data/recover.c', 'data/reset.c', 'data/restore.c', 'data/series.c', 'data/target.c',
  # certificates, and the line of an invitation
  'setup/authority.c', 'setup/certificate.c', 'setup/inquiry.c', 'setup/invitation.c', 'setup/pem.c', 'setup/secret.c',
  'setup/endpoint.c', 'setup/invite.c', 'setup/roster.c',
  'setup/conf_text.c', 'setup/details.c', 'setup/init.c', 'setup/join.c', 'setup/line_input.c', 'setup/next_step.c',
  'setup/node_data.c', 'setup/renewal.c', 'setup/settings_plan.c', 'setup/site.c',
  'data/owner.c', 'data/place.c',
  'bench/bench.c', 'bench/histogram.c', 'bench/load.c')
raftctl_lib = static_library('raftctl_parts', raftctl_sources,
  include_directories: inc, dependencies: [base, config, health, supervisor, raft, state, node, wire, store, net, jansson, libmnl, ncurses, openssl],
  c_args: warnings)
raftctl = declare_dependency(link_with: raftctl_lib, include_directories: inc,
  dependencies: [base, config, health, supervisor, raft, state, node, wire, store, net, jansson])
raftctl_exe = executable('raftctl', 'main.c', dependencies: raftctl, c_args: warnings, install: true)
