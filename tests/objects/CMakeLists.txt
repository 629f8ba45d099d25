# Folders in object stores, with a fake rclone. real.sh runs the same scripts with rclone and a real server.
add_executable(objects_test remote_test.cc replies_test.cc)
target_link_libraries(objects_test PRIVATE fanmill_remote GTest::gtest_main)
add_pure_test(objects_test objects_test)

file(GLOB tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_test.py)
if(FANMILL_SANITIZE)
  # This one needs no daemons.
  list(FILTER tests INCLUDE REGEX "^pipeline_run_test")
endif()
foreach(test IN LISTS tests)
  get_filename_component(name ${test} NAME_WE)
  add_test(NAME objects_${name} COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${test})
  set_tests_properties(objects_${name} PROPERTIES TIMEOUT 900 LABELS cluster SKIP_RETURN_CODE 77
                       ENVIRONMENT FANMILL_BUILD=${PROJECT_BINARY_DIR})
endforeach()
