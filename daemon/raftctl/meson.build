# Everything but main(), so that the tests can link it.
raftctl_needs = [client, supervisor, health, planned, node, store, net]
raftctl_lib = static_library('raftctl_parts',
  'bench/bench.c', 'bench/histogram.c', 'bench/load.c',
  'cluster/changes.c', 'cluster/endpoint.c', 'cluster/holders.c', 'cluster/level.c', 'cluster/lock_state.c', 'cluster/pauses.c',
  'cluster/invite_line.c', 'cluster/member_word.c', 'cluster/plugin.c', 'cluster/problems.c',
  'cluster/settings.c', 'cluster/site_warning.c', 'cluster/status.c', 'cluster/step_down.c',
  'cluster/verdict.c', 'cluster/version.c', 'cluster/watch.c',
  'data/backup.c', 'data/backup_file.c', 'data/callers.c', 'data/check.c', 'data/child.c', 'data/details.c',
  'data/leased.c',
  'data/look.c', 'data/numbers.c', 'data/owner.c', 'data/place.c', 'data/recover.c', 'data/reset.c', 'data/restore.c',
  'data/series.c', 'data/service.c', 'data/standstill.c', 'data/target.c',
  'follow/follow.c', 'follow/hook.c', 'follow/hook_list.c', 'follow/round.c', 'follow/stream.c',
  'history/details.c', 'history/report.c', 'history/secrets.c', 'history/timeline.c',
  'keys/batch.c', 'keys/details.c', 'keys/import.c', 'keys/key_file.c', 'keys/key_json.c', 'keys/key_list.c', 'keys/key_text.c',
  'keys/keys.c', 'keys/leases.c', 'keys/many_keys.c', 'keys/pipeline.c', 'keys/watch_key.c', 'keys/words.c',
  'maintain/clients.c', 'maintain/drain.c', 'maintain/drain_commands.c', 'maintain/host.c', 'maintain/maintain.c',
  'maintain/maintain_look.c', 'maintain/permit.c', 'maintain/preview.c', 'maintain/record.c',
  'maintain/take_out.c', 'maintain/take_out_preview.c', 'maintain/intent.c', 'maintain/take_out_words.c', 'maintain/usage.c',
  'setup/authority.c', 'setup/certificate.c', 'setup/conf_text.c', 'setup/details.c',
  'setup/init.c', 'setup/inquiry.c', 'setup/invitation.c', 'setup/invite.c', 'setup/join.c', 'setup/line_input.c',
  'setup/new_authority.c', 'setup/new_user.c', 'setup/next_step.c', 'setup/node_data.c', 'setup/pem.c',
  'setup/renewal.c', 'setup/roster.c', 'setup/secret.c', 'setup/settings_plan.c', 'setup/site.c', 'setup/trust.c',
  'top/cells.c', 'top/details.c', 'top/feed.c', 'top/layout.c', 'top/lists.c', 'top/locks.c', 'top/picture.c',
  'top/rates.c', 'top/runs.c', 'top/screen.c', 'top/top.c', 'top/view.c',
  'commands.c', 'help.c', 'once.c',
  include_directories: inc, dependencies: [raftctl_needs, ncurses, openssl], c_args: warnings)
raftctl = declare_dependency(link_with: raftctl_lib, include_directories: inc, dependencies: raftctl_needs)
is_static = '-static-pie' in get_option('c_link_args') or '-static' in get_option('c_link_args')
raftctl_exe = executable('raftctl', 'main.c', dependencies: raftctl, c_args: warnings,
  install: true, link_args: is_static ? ['-Wl,-T,' + pin_script] : [], link_depends: pin_script)
