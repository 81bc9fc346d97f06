executable('reference', 'reference.c', dependencies: [base, lmdb], include_directories: inc, c_args: warnings)
executable('state_scale', 'state_scale.c', dependencies: [state], include_directories: inc, c_args: warnings)
shared_module('show_dsync', 'show_dsync.c', c_args: warnings)
shared_module('stalls', 'stalls.c', c_args: warnings)
