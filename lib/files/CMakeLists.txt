# The rules for files that travel with tasks. Pure.
add_library(fanmill_files STATIC content.cc paths.cc record_cutter.cc remote.cc settling.cc window.cc)
target_link_libraries(fanmill_files PUBLIC fanmill_command fanmill_core absl::statusor absl::strings)
