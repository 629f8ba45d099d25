# Processes and signals.
add_executable(os_test held_process_test.cc own_directory_test.cc person_test.cc poller_test.cc process_test.cc
  cleaner_test.cc subprocess_test.cc variables_file_test.cc)
target_link_libraries(os_test PRIVATE fanmill_daemon GTest::gmock GTest::gtest_main)
add_test(NAME os_test COMMAND os_test)

# The programs on a kernel that lacks system calls. Real clusters are too slow under a sanitizer.
if(NOT FANMILL_SANITIZE)
  add_executable(without_calls without_calls.cc)
  target_include_directories(without_calls PRIVATE ${PROJECT_SOURCE_DIR})
  add_python_test(old_kernel_test old_kernel_test.py ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
endif()
