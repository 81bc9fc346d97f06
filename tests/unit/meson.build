# One directory per room; one binary per source file of the room. A test binary links only its room (and what that room may include).
# To optimise the code of the tests takes longer than to run it. What they test is built as usual.
unit_args = warnings + ['-O0', '-U_FORTIFY_SOURCE']
foreach room : ['base', 'health', 'supervisor', 'raft', 'state', 'node', 'wire', 'call', 'native', 'store', 'net', 'admin', 'monitor', 'dns', 'http', 'api', 'etcd', 'config', 'raftd', 'raftctl']
  subdir(room)
endforeach
