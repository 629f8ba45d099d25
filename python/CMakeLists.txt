# The Python package. The build puts it together in python/ of the build folder, with the generated
# messages, so that it works with PYTHONPATH=build/python.
set(package ${CMAKE_CURRENT_BINARY_DIR}/fanmill)
set(schema ${PROJECT_SOURCE_DIR}/proto)
file(MAKE_DIRECTORY ${package})

set(files ${package}/fanmill_pb2.py ${package}/fanmill_pb2.pyi)
add_custom_command(OUTPUT ${files}
  COMMAND protobuf::protoc --python_out=${package} --pyi_out=${package} -I${schema} fanmill.proto
  DEPENDS ${schema}/fanmill.proto)

file(GLOB_RECURSE modules CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/fanmill
     fanmill/[_a-z]*.py)
foreach(name py.typed ${modules})
  add_custom_command(OUTPUT ${package}/${name}
    COMMAND ${CMAKE_COMMAND} -E copy ${CMAKE_CURRENT_SOURCE_DIR}/fanmill/${name} ${package}/${name}
    DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/fanmill/${name})
  list(APPEND files ${package}/${name})
endforeach()

add_custom_target(python_package ALL DEPENDS ${files})
add_dependencies(fanmill python_package)  # ./run builds only the programs

foreach(file IN LISTS files)
  cmake_path(RELATIVE_PATH file BASE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR} OUTPUT_VARIABLE folder)
  cmake_path(GET folder PARENT_PATH folder)
  install(FILES ${file} DESTINATION lib/python3/dist-packages/${folder} COMPONENT python3-fanmill)
  install(FILES ${file} DESTINATION ${folder} COMPONENT wheel EXCLUDE_FROM_ALL)
endforeach()
