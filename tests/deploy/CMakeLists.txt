# Clusters as the scripts of deploy/ start them.
add_test(NAME local_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/local_test.sh ${PROJECT_BINARY_DIR})
set_tests_properties(local_test PROPERTIES TIMEOUT 180 LABELS cluster)

# Several machines, each a network namespace with an sshd of its own. Skipped where there are none.
add_test(NAME ssh_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/ssh_test.sh ${PROJECT_BINARY_DIR})
set_tests_properties(ssh_test PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 400 LABELS cluster)

# Hosts whose ssh is a script.
add_test(NAME hosts_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/hosts_test.sh ${PROJECT_BINARY_DIR})
set_tests_properties(hosts_test PROPERTIES TIMEOUT 180 LABELS cluster)

# fanmill run --hosts, with the same script.
add_test(NAME run_hosts_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run_hosts_test.sh ${PROJECT_BINARY_DIR})
set_tests_properties(run_hosts_test PROPERTIES TIMEOUT 240 LABELS cluster)

# A cluster that repairs itself, and remembers its options.
add_test(NAME restart_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/restart_test.sh ${PROJECT_BINARY_DIR})
set_tests_properties(restart_test PROPERTIES TIMEOUT 240 LABELS cluster)

# The memory, the items and the tags that its workers offer.
add_test(NAME offers_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/offers_test.sh ${PROJECT_BINARY_DIR})
set_tests_properties(offers_test PROPERTIES TIMEOUT 240 LABELS cluster)

# The copies of the file of --remote-env.
add_test(NAME remote_env_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/remote_env_test.sh ${PROJECT_BINARY_DIR})
set_tests_properties(remote_env_test PROPERTIES TIMEOUT 240 LABELS cluster)

# A Slurm cluster on this machine. Skipped where Slurm is not installed.
add_test(NAME slurm_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/slurm_test.sh ${PROJECT_BINARY_DIR})
set_tests_properties(slurm_test PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 400 LABELS cluster)

# A site's scheduler script.
add_test(NAME scheduler_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/scheduler_test.sh ${PROJECT_BINARY_DIR})
add_test(NAME ended_jobs_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/ended_jobs_test.sh ${PROJECT_BINARY_DIR})
set_tests_properties(scheduler_test ended_jobs_test PROPERTIES TIMEOUT 300 LABELS cluster)

# The systemd units: as systemd reads them, and a cluster that runs from them.
add_test(NAME units_verify COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/units_verify.sh ${PROJECT_BINARY_DIR})
set_tests_properties(units_verify PROPERTIES SKIP_RETURN_CODE 77)
add_python_test(units_test units_test.py ${PROJECT_BINARY_DIR})

# What a program knows of its commit. For the packages there is package_test.sh, which .ci/run starts.
add_test(NAME version_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/version_test.sh)
set_tests_properties(version_test PROPERTIES SKIP_RETURN_CODE 77)

add_python_test(scripts_test scripts_test.py ${PROJECT_BINARY_DIR})
add_executable(skip_samples skip_samples.cc)
target_link_libraries(skip_samples PRIVATE GTest::gtest_main)
add_python_test(skips_test skips_test.py $<TARGET_FILE:skip_samples>)

# The C++ library and its examples, in the projects of a user.
if(PROJECT_IS_TOP_LEVEL)
  add_test(NAME library_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/library_test.sh ${PROJECT_BINARY_DIR})
  set_tests_properties(library_test PROPERTIES TIMEOUT 300 LABELS cluster)
else()
  add_test(NAME library_test COMMAND echo "skipped: Fanmill is a part of another project")
endif()
