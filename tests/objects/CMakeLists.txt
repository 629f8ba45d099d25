# Folders in object stores, with a fake rclone. real.sh runs the same scripts with rclone and a real server.
add_executable(objects_test aws_profile_test.cc remote_test.cc replies_test.cc)
target_link_libraries(objects_test PRIVATE fanmill_remote GTest::gtest_main)
add_pure_test(objects_test objects_test)

# The test for the sanitizers needs no daemons.
add_python_tests(SANITIZED pipeline_run copies TIMEOUT 900)
