# Everything but main(), so that the tests can link it.
raftd_needs = [admin, api, config, dns, health, monitor, net, node, openapi_documents, owners, store, scan, wire, libevent]
raftd_parts_lib = static_library('raftd_parts',
  'server/addresses.c', 'server/background_job.c', 'server/files.c', 'server/lease_cgroups.c', 'server/disk_health.c', 'server/holders.c', 'server/limits.c', 'server/snapshots.c',
  'server/memory.c', 'server/memory_limit.c', 'server/peer_port.c', 'server/shared_read.c', 'server/stall.c',
  'show/application.c', 'show/application_list.c', 'show/verdicts.c',
  'show/lock_changes.c', 'show/lock_list.c', 'show/lock_log_lines.c', 'show/log_lines.c', 'show/metrics.c',
  'show/overview.c', 'show/periodic_scan.c', 'show/problem_history.c', 'show/report.c', 'show/service_json.c', 'show/start.c', 'show/collect.c', 'show/http_ops.c', 'show/holder_location.c', 'show/problems.c',
  'commands/answers.c', 'commands/backup.c', 'commands/claims.c', 'commands/membership.c', 'commands/requests.c',
  'commands/identify.c', 'commands/lock_state.c', 'commands/audit.c', 'commands/slots.c', 'commands/status.c',
  'admin_group.c', 'api_allow.c', 'api.c', 'backup_result.c', 'cert_watch.c', 'certs.c', 'check.c', 'checkpoint.c', 'drain.c', 'evlog.c', 'file_reader.c', 'inbox.c',
  'log_disk.c', 'cache_files.c', 'open.c', 'own_name.c', 'reload.c', 'stop.c', 'turn.c',
  include_directories: inc, dependencies: raftd_needs, c_args: warnings)
raftd_parts = declare_dependency(link_with: raftd_parts_lib, include_directories: inc, dependencies: raftd_needs)
raftd_exe = executable('raftd', 'main.c', dependencies: raftd_parts, c_args: warnings,
  install: true, install_dir: get_option('sbindir'))
