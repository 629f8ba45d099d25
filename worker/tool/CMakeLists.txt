# One process of a tool, and what it writes: the worker's side of docs/reference/tools.md.
add_library(worker_tool STATIC answer_reader.cc tool_log.cc tool_pipes.cc tool_process.cc)
target_link_libraries(worker_tool PUBLIC worker_process fanmill_os absl::strings)
