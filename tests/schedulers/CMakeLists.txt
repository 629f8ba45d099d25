# The scheduler scripts, with stand-ins for the schedulers. .ci/run --full also tests the real systems.
foreach(name gridengine htcondor lsf pbs)
  add_test(NAME ${name}_script_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/scripts_test.sh ${name})
endforeach()
add_test(NAME kubernetes_script_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/kubernetes_script_test.sh)
