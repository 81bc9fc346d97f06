# The simulator, the golden program, some unit tests and raftd with all mutants, for run.py and campaigns/attack.py.
weave = find_program('weave.py')
woven = {}
foreach room, sources : {'raft': raft_sources, 'node': node_sources, 'state': state_sources, 'store': store_sources,
    'call': call_sources, 'etcd': etcd_sources, 'native': native_sources, 'rules': rules_sources,
    'planned': planned_sources, 'scan': scan_sources + files('../../daemon/core/health/service.c'),
    'certificate': files('../../daemon/core/health/certificate.c')}
  made = []
  foreach source : sources
    name = room + '-' + fs.name(source)
    made += custom_target(name, input: source, output: name, command: [weave, '@INPUT@', '@OUTPUT@'],
      depend_files: files('mutants.toml', 'level-2.toml', 'contest.toml', 'lag.toml', 'journal.toml', 'stopwatches.toml',
        'certificates.toml', 'early.toml', 'ties.toml', 'history.toml', 'streams.toml', 'attack.toml', 'quota.toml', 'ability.toml',
        'identity.toml', 'supervisor.toml', 'agenda.toml', 'mesh.toml', 'maintenance.toml', 'hand-over.toml',
        'planned.toml', 'removal.toml', 'successor.toml', 'files.toml', 'placement.toml', 'spares.toml', 'truth.toml', 'install.toml'),
      build_by_default: false)
  endforeach
  woven += {room: made}
endforeach
mutated = static_library('mutated', woven['raft'], woven['node'], woven['state'], woven['rules'], 'switch.c',
  dependencies: [base, libbsd_headers], include_directories: inc, build_by_default: false)
mutated_calls = static_library('mutated_calls', woven['call'], woven['etcd'],
  dependencies: [base, libbsd_headers, proto], include_directories: inc, build_by_default: false)
mutated_scan = static_library('mutated_scan', woven['scan'],
  dependencies: [base, libbsd_headers, proto], include_directories: inc, build_by_default: false)
executable('sim-mutants', woven['planned'], link_whole: [mutated, mutated_calls, mutated_scan],
  objects: [sim.extract_objects(sim_sources), native_lib.extract_all_objects(recursive: false)],
  dependencies: [base, proto, wire, health, client], build_by_default: false)
executable('raftd-mutants', '../../daemon/raftd/main.c', link_whole: [mutated, mutated_calls], dependencies: raftd_parts,
  build_by_default: false)
executable('golden-mutants', objects: golden.extract_all_objects(recursive: false), link_whole: mutated,
  dependencies: [base, health], build_by_default: false)
executable('explore-mutants', explore_sources, woven['raft'], 'switch.c', kwargs: explore_options)
unit_mutants = []
foreach name : ['node/ability', 'node/applications', 'node/changes', 'node/lock_queue', 'node/cut_off', 'node/files', 'node/formation', 'node/handover',
    'node/copies', 'node/drops', 'node/lost', 'node/lag', 'node/leader_history', 'node/leader_report', 'node/leases', 'node/leaving', 'node/level', 'node/lock_history', 'node/mesh', 'node/names', 'node/placement', 'node/protocol',
    'node/quota', 'node/readings', 'node/refusals', 'node/repeats', 'node/replacing', 'node/slowness',
    'node/install', 'node/snapshots', 'node/space', 'node/spares', 'node/successor', 'node/targets', 'node/transactions', 'node/trust',
    'state/history', 'state/level_2', 'state/model', 'state/remains', 'state/summary']
  unit_mutants += executable('core-' + name.replace('/', '-') + '-mutants',
    '../unit/core' / name.replace('/', '/test_') + '.c',
    name == 'state/model' ? state_test_sources['model'] : [],
    objects: node_fixture.extract_all_objects(recursive: false), link_whole: mutated,
    dependencies: [base, libbsd_headers, health, cmocka, name == 'node/placement' ? placement_traces : []],
    include_directories: inc,
    c_args: name == 'state/model' ? [] : unit_args, build_by_default: false)
endforeach
foreach name : ['call/calls', 'call/standby', 'call/bindings', 'etcd/leases', 'etcd/watches']
  unit_mutants += executable('core-' + name.replace('/', '-') + '-mutants',
    '../unit/core' / name.replace('/', '/test_') + '.c', call_test_sources.get(fs.name(name), []),
    objects: [desk_lib.extract_all_objects(recursive: false), node_fixture.extract_all_objects(recursive: false),
      native_lib.extract_all_objects(recursive: false)],
    link_whole: [mutated, mutated_calls], dependencies: [base, libbsd_headers, health, wire, proto, cmocka],
    include_directories: inc, c_args: unit_args, build_by_default: false)
endforeach
unit_mutants += executable('core-scan-outages-mutants', '../unit/core/scan/test_outages.c',
  objects: [node_fixture.extract_all_objects(recursive: false), native_lib.extract_all_objects(recursive: false)],
  link_whole: [mutated, mutated_calls, mutated_scan], dependencies: [base, libbsd_headers, health, wire, proto, cmocka],
  include_directories: inc, c_args: unit_args, build_by_default: false)
mutated_native = static_library('mutated_native', woven['native'],
  dependencies: [base, libbsd_headers, proto], include_directories: inc, build_by_default: false)
foreach name : ['moves', 'pauses']
  unit_mutants += executable('core-native-' + name + '-mutants', '../unit/core/native/test_' + name + '.c',
    objects: [desk_lib.extract_all_objects(recursive: false), node_fixture.extract_all_objects(recursive: false)],
    link_whole: [mutated, mutated_calls, mutated_native],
    dependencies: [base, libbsd_headers, health, wire, proto, cmocka],
    include_directories: inc, c_args: unit_args, build_by_default: false)
endforeach
mutated_store = static_library('mutated_store', woven['store'], 'switch.c',
  dependencies: store_deps, include_directories: inc, build_by_default: false)
foreach name : ['journal', 'ring', 'commit', 'rows', 'scrub']
  unit_mutants += executable('store-' + name + '-mutants', '../unit/store/test_' + name + '.c',
    store_test_sources.get(name, []), objects: store_fixture.extract_all_objects(recursive: false),
    link_with: mutated_store, dependencies: [store_deps, cmocka], include_directories: inc, c_args: unit_args,
    build_by_default: false)
endforeach
foreach name, sources : rules_test_sources
  unit_mutants += executable('supervisor-rules-' + name + '-mutants',
    '../unit/supervisor/rules/test_' + name + '.c', sources,
    link_whole: mutated, dependencies: [base, health, cmocka], include_directories: inc, c_args: traces_args,
    build_by_default: false)
endforeach
unit_mutants += executable('supervisor-units-reset-mutants', '../unit/supervisor/units/test_reset.c',
  link_whole: mutated, dependencies: [supervisor, health, cmocka], include_directories: inc, build_by_default: false)
foreach name : ['absence', 'departure', 'duties', 'maintenance', 'quorum', 'removal', 'traces']
  unit_mutants += executable('raftctl-maintain-rules-' + name + '-mutants',
    '../unit/raftctl/maintain/rules/test_' + name + '.c',
    woven['planned'], 'switch.c', dependencies: [base, raft, client, planned_traces, cmocka], include_directories: inc,
    c_args: ['-O0', '-U_FORTIFY_SOURCE'], build_by_default: false)
endforeach
unit_mutants += executable('core-health-certificate-mutants', '../unit/core/health/test_certificate.c',
  woven['certificate'], 'switch.c', dependencies: [base, cmocka], include_directories: inc, build_by_default: false)
alias_target('unit-mutants', unit_mutants)
