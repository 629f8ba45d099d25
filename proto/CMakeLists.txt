# The wire and the durable records. Generated headers are included as "proto/fanmill.pb.h".
# Without descriptors, which take a millisecond at every start and a fifth of an executable: lite.
# Not protobuf_generate: CMake 3.25's writes beside the binary dir's root, not below proto/.
foreach(name fanmill health records details pipeline)
  set(out ${PROJECT_BINARY_DIR}/proto/${name}.pb)
  add_custom_command(OUTPUT ${out}.cc ${out}.h
    COMMAND protobuf::protoc --cpp_out=lite:${PROJECT_BINARY_DIR} -I${PROJECT_SOURCE_DIR}
            ${CMAKE_CURRENT_SOURCE_DIR}/${name}.proto
    DEPENDS fanmill.proto ${name}.proto)
  set(${name}_generated ${out}.cc ${out}.h)
endforeach()

add_library(fanmill_proto STATIC ${fanmill_generated} ${records_generated})
set_target_properties(fanmill_proto PROPERTIES UNITY_BUILD OFF)  # both define the same names
target_link_libraries(fanmill_proto PUBLIC protobuf::libprotobuf-lite Threads::Threads)
target_include_directories(fanmill_proto SYSTEM PUBLIC ${PROJECT_BINARY_DIR})

add_library(fanmill_health_proto STATIC ${health_generated})
target_link_libraries(fanmill_health_proto PUBLIC fanmill_proto)

add_library(fanmill_details_proto STATIC ${details_generated})
target_link_libraries(fanmill_details_proto PUBLIC fanmill_proto)

add_library(fanmill_pipeline_proto STATIC ${pipeline_generated})
target_link_libraries(fanmill_pipeline_proto PUBLIC fanmill_details_proto)
