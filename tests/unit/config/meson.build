sample = meson.project_source_root() / 'conf/raftd.conf'
foreach file : ['api', 'check', 'config', 'environment', 'file', 'options', 'value']
  exe = executable('test_config_' + file, 'test_@0@.c'.format(file), dependencies: [config, cmocka],
    include_directories: inc,
    link_args: file == 'check' ? ['-Wl,--wrap=gethostname,--wrap=__gethostname_chk'] : [],
    c_args: unit_args + ['-DSAMPLE_CONF="@0@"'.format(sample)], build_by_default: builds_tests)
  tests += {'config/' + file: {'program': exe}}
endforeach
