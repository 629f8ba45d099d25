# The shared pure words, at their limits.
set(compiled_schema ${CMAKE_CURRENT_BINARY_DIR}/schema.binpb)
add_custom_command(OUTPUT ${compiled_schema}
  COMMAND protobuf::protoc --descriptor_set_out=${compiled_schema} --include_imports
          -I${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/proto/records.proto
          ${PROJECT_SOURCE_DIR}/proto/details.proto
  DEPENDS ${PROJECT_SOURCE_DIR}/proto/details.proto
          ${PROJECT_SOURCE_DIR}/proto/fanmill.proto ${PROJECT_SOURCE_DIR}/proto/records.proto)
add_library(schema STATIC schema.cc ${compiled_schema})
target_compile_definitions(schema PRIVATE FANMILL_COMPILED_SCHEMA="${compiled_schema}")
target_link_libraries(schema PUBLIC fanmill_core protobuf::libprotobuf)

add_executable(core_test failed_results_test.cc flow_test.cc needs_test.cc numbers_test.cc retry_on_test.cc sample_messages.cc sets_test.cc
               steering_test.cc text_test.cc validate_chunks_test.cc validate_store_test.cc validate_test.cc wire_test.cc)
target_link_libraries(core_test PRIVATE fanmill_core schema GTest::gtest_main)
add_test(NAME core_test COMMAND core_test)
