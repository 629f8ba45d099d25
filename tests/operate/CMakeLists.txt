# The commands that operate a batch, beside a real cluster.
file(GLOB tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_test.py)
if(FANMILL_SANITIZE)
  set(tests driver_test.py grants_test.py pipeline_test.py sharing_options_test.py)
endif()
foreach(test IN LISTS tests)
  get_filename_component(name ${test} NAME_WE)
  add_test(NAME operate_${name} COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/${test})
  set_tests_properties(operate_${name} PROPERTIES TIMEOUT 600 LABELS cluster SKIP_RETURN_CODE 77
                       ENVIRONMENT FANMILL_BUILD=${PROJECT_BINARY_DIR})
endforeach()
