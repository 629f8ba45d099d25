# The details of a batch: how the sink folds them, and how a client reads its failures. Pure.
add_library(fanmill_details STATIC attempt_fold.cc causes.cc details_fold.cc error_line.cc
            failure_groups.cc line_pattern.cc)
target_link_libraries(fanmill_details PUBLIC fanmill_command fanmill_details_proto)
