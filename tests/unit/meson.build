# The directories mirror those of daemon/, and a test has the name of its path: core/raft/test_log.c is core/raft/log.
# To optimise the code of the tests takes longer than to run it. What they test is built as usual.
unit_args = warnings + ['-O0', '-U_FORTIFY_SOURCE']
foreach room : ['base', 'config', 'core/health', 'core/raft', 'core/state', 'core/node', 'core/wire', 'core/call',
    'core/native', 'core/etcd', 'store', 'net', 'ports/admin', 'ports/monitor', 'ports/dns', 'ports/http', 'ports/api',
    'raftd', 'raftctl', 'client', 'supervisor/rules', 'supervisor']
  subdir(room)
endforeach
