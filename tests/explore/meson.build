# The search copies all memory for each step. So its core has room for fewer members, with short addresses.
small_types = custom_target(input: '../../daemon/core/raft/types.h', output: 'small_types.h', capture: true,
  command: ['sed', '-e', 's/MEMBERS_MAX = [0-9]*/MEMBERS_MAX = 6/; s/TOMBSTONES_MAX = [0-9]*/TOMBSTONES_MAX = 4/',
    '-e', 's/ADDRESS_SIZE = [0-9]*/ADDRESS_SIZE = 24/', '@INPUT@'])
explore_sources = [small_types, golden_sources,
  files('actions.c', 'fair.c', 'fingerprint.c', 'heap.c', 'main.c', 'safety.c', 'world.c')]
lto = meson.get_compiler('c').get_id() == 'gcc' ? ['-flto=auto'] : []
explore_options = {'include_directories': [golden_inc, include_directories('../golden')], 'dependencies': base,
  'c_args': ['-include', small_types.full_path()] + lto, 'link_args': lto, 'build_by_default': false}
executable('explore', explore_sources, raft_sources,
  kwargs: explore_options + {'c_args': explore_options['c_args'] + warnings})
