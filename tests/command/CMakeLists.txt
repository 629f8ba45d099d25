# Commands made of templates and values, and the paths of files.
add_executable(command_test paths_test.cc settling_test.cc strict_shell_test.cc task_environment_test.cc template_test.cc values_test.cc window_test.cc)
target_link_libraries(command_test PRIVATE fanmill_command fanmill_files GTest::gmock GTest::gtest_main)
add_test(NAME command_test COMMAND command_test)
