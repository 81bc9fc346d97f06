# raftd links only the finished documents. The tables of fields are in programs of the build.
openapi_lib = static_library('openapi', 'data_schemas.c', 'node_schemas.c', 'schema.c', 'port.c',
  include_directories: inc, dependencies: [api, monitor], c_args: warnings)
openapi = declare_dependency(link_with: openapi_lib, dependencies: [api, monitor])
openapi_writer = executable('raftd-openapi', 'document.c', dependencies: [openapi, jansson], c_args: warnings)
openapi_documents = declare_dependency(link_with: static_library('openapi_documents',
  custom_target('documents', output: 'documents.c', capture: true, command: openapi_writer),
  include_directories: inc, c_args: warnings))
