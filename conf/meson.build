docdir = prefix / get_option('datadir') / 'doc/raftd'
needs_boot_copies = unitdir == '' and prefix == '/usr/local'
if unitdir == ''
  unitdir = prefix / 'lib/systemd/system'
endif
places = {
  'BINDIR': prefix / get_option('bindir'),
  'SBINDIR': prefix / get_option('sbindir'),
  'ETCDIR': etc,
  'DOCDIR': docdir,
  'SHAREDIR': prefix / get_option('datadir') / 'raftd',
  'DATADIR': data_dir,
  'SOCKET': admin_socket,
}

if is_service
  units = ['raftd-api.socket', 'raftd-backup.timer', 'raftd-reboot.timer']
  install_data(units, install_dir: unitdir)
  foreach unit : ['raftd', 'raftd-backup', 'raftd-follow', 'raftd-leftover@', 'raftd-lock@', 'raftd-maintain',
      'raftd-reboot', 'raftd-step-down', 'raftd-wait-online', 'barriers/raftd-drbd@', 'barriers/raftd-reserve@']
    name = fs.name(unit) + '.service'
    configure_file(input: unit + '.service.in', output: name, configuration: places, install_dir: unitdir)
    units += name
  endforeach
  install_data('barriers/drbd', 'barriers/reserve', install_dir: places['SHAREDIR'])
  install_data('raftd.sysusers', rename: 'raftd.conf', install_dir: prefix / 'lib/sysusers.d')
  install_data('firewalld/raftd.xml', install_dir: prefix / 'lib/firewalld/services')

  install_data('needrestart.conf', 'package-functions', install_dir: places['SHAREDIR'])
  if needs_boot_copies
    boot_copies = []
    foreach unit : units
      boot_copies += unitdir / unit
    endforeach
    install_data('copy-for-boot', install_dir: places['SHAREDIR'])
    meson.add_install_script('show-output', files('copy-for-boot'), boot_copies)
  endif
endif

# raftctl finds the standing checks relative to its own file, so that the same program works below any prefix.
checks = fs.parent(places['BINDIR']) / 'share/raftd'
install_data('maintain.d/patroni', install_dir: checks / 'maintain.d')

# Programs are not installed as documentation, because a host may leave that out. The examples link to them.
foreach source, program : {
    'lavinmq-check.sh': checks / 'maintain.d/lavinmq',
    'lavinmq-first.sh': places['SHAREDIR'] / 'lavinmq-first.sh',
    'patroni-check.py': checks / 'patroni-check.py',
    'patroni-first.py': places['SHAREDIR'] / 'patroni-first.py'}
  install_data('examples' / source, rename: fs.name(program), install_dir: fs.parent(program))
  meson.add_install_script('link-examples', program, docdir / 'examples' / source)
endforeach

# An existing configuration is never replaced. The sample is always installed.
install_data('raftd.conf', install_dir: places['SHAREDIR'])
meson.add_install_script('show-output', files('create-missing-config'), etc / 'raftd.conf',
  is_service ? [] : [data_dir, admin_socket])

# The manual pages have the date of the release, which is that of the newest entry in debian/changelog.
months = {'Jan': 'January', 'Feb': 'February', 'Mar': 'March', 'Apr': 'April', 'May': 'May', 'Jun': 'June',
  'Jul': 'July', 'Aug': 'August', 'Sep': 'September', 'Oct': 'October', 'Nov': 'November', 'Dec': 'December'}
released = fs.read('../debian/changelog').split('\n -- ')[1].split('>')[1].split() # Wed, 30 Dec 2026 ...
place_words = ['DATE=@0@ @1@, @2@'.format(months[released[2]], released[1].to_int(), released[3])]
foreach name, value : places
  place_words += '@0@=@1@'.format(name, value)
endforeach
place_words += 'SOURCEDIR=' + meson.project_source_root()
foreach page : [['raftd', '8', raftd_lists], ['raftctl', '1', raftctl_lists],
    ['raftd.conf', '5', raftd_lists], ['raftd-http', '7', raftd_lists],
    ['raftd-api', '7', raftd_lists], ['raftd-recovery', '7', raftctl_lists]]
  name = page[0] + '.' + page[1]
  custom_target(name, input: 'man' / name + '.in', output: name, capture: true,
    command: [page[2], '@INPUT@', place_words], install: true, depend_files: '../docs/recovery.md',
    install_dir: prefix / get_option('mandir') / 'man' + page[1])
endforeach
foreach shell : [['raftctl.bash', 'raftctl', 'bash-completion/completions'],
    ['_raftctl', '_raftctl', 'zsh/site-functions'],
    ['raftctl.fish', 'raftctl.fish', 'fish/vendor_completions.d']]
  custom_target('completion-' + shell[0], input: 'completions' / shell[0] + '.in', output: shell[1],
    capture: true, command: [raftctl_lists, '@INPUT@'], install: true,
    install_dir: prefix / get_option('datadir') / shell[2])
endforeach

install_subdir('examples', exclude_directories: '__pycache__', install_dir: docdir)
install_subdir('ansible', install_dir: docdir,
  exclude_directories: ['plugins/filter/__pycache__', 'plugins/modules/__pycache__', 'plugins/module_utils/__pycache__'])
install_data('prometheus/raftd.rules.yml', install_dir: docdir / 'prometheus')
install_data('grafana/raftd.json', install_dir: docdir / 'grafana')
install_subdir('../docs/pictures', install_dir: docdir)
install_subdir('../docs/reference', install_dir: docdir)
install_data('../docs/ansible.md', '../docs/api.md', '../docs/cluster.md', '../docs/concepts.md', '../docs/containers.md', '../docs/migrating.md',
  '../docs/recipes.md', '../docs/symptoms.md', '../docs/tutorial.md', '../docs/sites.md', '../docs/maintenance.md',
  '../docs/glossary.md', '../docs/production.md',
  '../docs/etcd.md', '../docs/installing.md', '../docs/keys.md', '../docs/leader-discovery.md',
  '../docs/lock-operations.md', '../docs/lock-units.md',
  '../docs/lock-discovery.md', '../docs/locks.md', '../docs/monitoring.md', '../docs/performance.md',
  '../docs/recovery.md', '../docs/reliability.md', '../docs/systemd.md', '../docs/tls.md', '../docs/upgrading.md',
  install_dir: docdir)
