# Where the values of tasks come from: lines, tables, JSON Lines, the command line, ranges.
add_library(fanmill_readers STATIC first_rows.cc joblog_reader.cc json_text.cc jsonl_source.cc
            line_reader.cc row_parser.cc similar_names.cc table_header.cc table_source.cc
            text_check.cc tool_value.cc)
target_link_libraries(fanmill_readers PUBLIC fanmill_os absl::statusor
                      PRIVATE fanmill_command fanmill_libutf8proc nlohmann_json::nlohmann_json)

add_library(fanmill_batch_input STATIC array_range.cc block_source.cc dry_run.cc grouped_source.cc
            list_source.cc names.cc open_source.cc read_check.cc run_times.cc task_source.cc task_values.cc)
target_link_libraries(fanmill_batch_input PUBLIC fanmill_batch_options fanmill_files fanmill_journal
                      fanmill_part_file fanmill_readers)
