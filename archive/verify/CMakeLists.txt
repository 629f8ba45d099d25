# The independent reader of the durable files: what it checks is pure, how it reads them is not. It
# shares no code with the machines that write them.
add_library(fanmill_verify STATIC batch_check.cc book_check.cc file_check.cc findings.cc
            large_parts.cc ledger_check.cc manifest_check.cc proof_text.cc
            proving.cc)
target_link_libraries(fanmill_verify PUBLIC fanmill_core PRIVATE absl::strings
  nlohmann_json::nlohmann_json)

add_library(fanmill_verify_files STATIC backup_index.cc pinned_files.cc prove.cc row_file.cc
            store_check.cc)
target_link_libraries(fanmill_verify_files PUBLIC fanmill_verify fanmill_journal
                      PRIVATE fanmill_transfer)
fanmill_cold(fanmill_verify fanmill_verify_files)
