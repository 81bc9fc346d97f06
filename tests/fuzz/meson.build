# Every build runs the corpora through the targets; scripts/fuzz searches for more. An input that showed a bug
# joins the corpus with its fix.
fuzz_args = []
fuzz_driver = files('driver.c', 'finding.c')
if get_option('fuzz')
  if cc.get_id() != 'clang'
    error('-Dfuzz=true needs libFuzzer: configure with CC=clang-22')
  endif
  fuzz_args = ['-fsanitize=fuzzer']
  fuzz_driver = files('finding.c')
endif
fuzz_targets = {
  'api': [api, proto, jansson],
  'config': [config],
  'conn': [net, raft],
  'dns': [dns, declare_dependency(link_args: '-lresolv')],
  'frame': [wire],
  'grpc': [port],
  'http': [http],
  'invitation': [raftctl],
  'monitor': [monitor],
  'node': [node, wire],
  'raft_step': [wire, raft],
  'saved_history': [state],
  'state': [state],
  'store_pages': [store],
  'store_record': [store, raft, state],
  'store_ring': [store],
  'wire_admin': [wire],
  'wire_peer': [wire, raft],
}
fuzz_sources = {
  'conn': files('../../daemon/core/node/types.c'),
  'node': files('../lib/msgs.c', '../lib/vdisk.c'),
  'raft_step': files('raft_rules.c', '../lib/msgs.c', '../lib/vdisk.c', '../../daemon/core/node/types.c'),
  'wire_peer': files('../../daemon/core/node/types.c'),
}
fuzz_inc = [inc, include_directories('../lib')]
foreach name, needs : fuzz_targets
  exe = executable('fuzz_' + name, 'fuzz_' + name + '.c', fuzz_sources.get(name, []), fuzz_driver, dependencies: needs,
    include_directories: fuzz_inc, c_args: warnings + fuzz_args, link_args: fuzz_args, build_by_default: builds_tests)
  tests += {'fuzz/' + name: {'program': exe, 'args': ['-runs=0', meson.current_source_dir() / 'corpus' / name]}}
endforeach
