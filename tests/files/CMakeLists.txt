# Files that travel with tasks, and --pipe, with the real programs. Debian's interpreter has zmq.
file(GLOB tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_test.py)
foreach(test IN LISTS tests)
  get_filename_component(name ${test} NAME_WE)
  add_test(NAME files_${name} COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${test})
  set_tests_properties(files_${name} PROPERTIES TIMEOUT 600 LABELS cluster SKIP_RETURN_CODE 77
                       ENVIRONMENT FANMILL_BUILD=${PROJECT_BINARY_DIR})
endforeach()
if(FANMILL_SANITIZE)
  set_tests_properties(files_space_test PROPERTIES TIMEOUT 1800)
endif()
