# Programs of the build: they put the lists of the tables into manual pages and completions. Two,
# because raftd's and raftctl's tables of options have the same name.
raftd_lists = executable('raftd-lists', 'operations.c', 'problems.c', 'raftd_lists.c', 'roff.c', 'template.c',
  include_directories: inc, dependencies: [api, config, openapi, raftd_parts], c_args: warnings)
raftctl_lists = executable('raftctl-lists', 'completions.c', 'markdown.c', 'raftctl_lists.c', 'roff.c', 'template.c',
  include_directories: inc, dependencies: [raftctl], c_args: warnings)
