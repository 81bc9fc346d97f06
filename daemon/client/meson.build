client_needs = [base, config, state, wire, jansson]
client_lib = static_library('client',
  'answer.c', 'call.c', 'client.c', 'cluster_view.c', 'command.c', 'error.c', 'holder_text.c', 'interruption.c',
  'lock_name.c', 'lock_view.c', 'member_id.c', 'node_config.c', 'options.c', 'command_audit.c', 'output.c', 'progress_line.c',
  'resumable_stream.c', 'service_text.c', 'state_text.c', 'terminal.c', 'wait.c',
  include_directories: inc, dependencies: client_needs, c_args: warnings + static_flag)
client = declare_dependency(link_with: client_lib, include_directories: inc, dependencies: client_needs)
