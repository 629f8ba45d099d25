# The Python package against real clusters. Debian's interpreter has zmq and protobuf.
set(names executor executor_cluster files)
if(NOT FANMILL_SANITIZE)
  list(APPEND names batch connect cpython_suite documents ecosystem fault function joblib_suite keeper map
       nested notebook process schedule serve software stale terms)
  list(APPEND names executor_detach executor_edits executor_futures executor_hosts executor_imports
       executor_assigned executor_modules executor_process
       executor_races executor_settings executor_space executor_state executor_steer
       dialer flow slow_link ticket transfer)
endif()
foreach(name IN LISTS names)
  add_test(NAME python_${name}_test
           COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(python_${name}_test PROPERTIES TIMEOUT 600 LABELS cluster SKIP_RETURN_CODE 77
                       ENVIRONMENT PYTHONPATH=${PROJECT_BINARY_DIR}/python)
endforeach()

add_test(NAME functions_smoke COMMAND ${PROJECT_SOURCE_DIR}/bench/functions.py --scale 0.01
         --only noop --only call --only cancel --only crash --only executor)
set_tests_properties(functions_smoke PROPERTIES TIMEOUT 120 LABELS cluster
                     ENVIRONMENT PYTHONPATH=${PROJECT_BINARY_DIR}/python)
