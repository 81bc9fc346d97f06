# scripts/test --all and scripts/soak run more seeds.
sim_sources = files(
  'ability.c', 'applications.c', 'check.c', 'claims.c', 'client.c', 'comeback.c', 'contestants.c', 'copies.c', 'copy_links.c',
  'copy_pauses.c',
  'disks.c', 'engines.c', 'execs.c', 'expiry.c',
  'grants.c', 'heap.c', 'hints.c', 'host.c', 'invariants.c', 'main.c', 'members.c', 'mesh.c', 'model.c',
  'nemesis.c',
  'network.c', 'operator.c', 'outage.c', 'outcome.c', 'owners.c',
  'planned.c', 'planned_commands.c', 'planned_faults.c', 'planned_removals.c', 'planned_requests.c',
  'planned_work.c',
  'placement.c', 'promises.c', 'recovery.c', 'rollouts.c', 'setup.c', 'sickness.c', 'sim.c',
  'states.c', 'stuck.c', 'subscriber.c', 'swaps.c', 'tenants.c', 'truth.c', 'truth_programs.c', 'truth_verdict.c',
  'watchers.c', '../lib/msgs.c', '../lib/vdisk.c', '../../daemon/raftd/server/holders.c',
  '../../daemon/raftd/server/stall.c')
sim_inc = [inc, include_directories('../lib')]
sim = executable('sim', sim_sources,
  dependencies: [base, rules, raft, state, node, wire, call, native, etcd, health, scan, planned, client],
  include_directories: sim_inc, c_args: warnings + ['-DSIM_WIRE'], build_by_default: builds_tests)
tests += {'sim': {'program': sim, 'args': ['--seeds', '1..200'], 'suite': 'sim', 'timeout': 300}}

# Each of these seeds has found a mistake that the regular seeds do not show. With the clients that were
# added later, they would run differently.
foreach seed : ['10003660', '10053698', '10068025', '10077588', '10077719', '300000056', '400015499', '400030627',
    '400054845', '400129005', '500144593']
  tests += {'seed-' + seed: {'program': sim, 'args': ['--seed', seed, '--level-1'], 'suite': 'sim'}}
endforeach
foreach seed : ['9108500986', '9108501196', '9108501291', '9108600081', '9108600198', '9108800134', '9108900555',
    '9108900754', '9109000641', '9109000964', '9109101247', '7108001926', '7208002128', '7308001490',
    '7308002615', '7308003979']
  tests += {'seed-' + seed: {'program': sim, 'args': ['--seed', seed, '--truth'], 'suite': 'sim'}}
endforeach
foreach seed : ['900003078', '900090239', '3396256270646']
  tests += {'seed-' + seed: {'program': sim, 'args': ['--seed', seed, '--no-contests'], 'suite': 'sim'}}
endforeach
foreach seed : ['1300014945', '2100012398', '2100039214', '2100068784', '2100167835',
    '2100193831', '2100215694', '2100225026', '2100253128', '2100278105', '2200004243', '2300027946',
    '2400057244', '2400086648', '2400089811', '2400177242', '930100350', '20270110002131']
  tests += {'seed-' + seed: {'program': sim, 'args': ['--seed', seed], 'suite': 'sim'}}
endforeach
foreach seed, mode : {'910100507': '--dense', '910102997': '--planned', '910101999': '--rollouts',
    '930103865': '--rollouts', '930213934': '--rollouts', '980207920': '--rollouts', '7408003489': '--rollouts'}
  tests += {'seed-' + seed: {'program': sim, 'args': ['--seed', seed, mode], 'suite': 'sim'}}
endforeach
