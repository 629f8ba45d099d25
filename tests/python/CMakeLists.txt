# The Python package against real clusters. Debian's interpreter has zmq and protobuf.
foreach(name batch connect documents executor executor_cluster fault files function keeper map nested
        process schedule serve terms)
  add_test(NAME python_${name}_test
           COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(python_${name}_test PROPERTIES TIMEOUT 240 LABELS cluster
                       ENVIRONMENT PYTHONPATH=${PROJECT_BINARY_DIR}/python)
endforeach()

# These tests need other projects, and are skipped without them.
foreach(name cpython_suite ecosystem joblib_suite notebook)
  add_test(NAME python_${name}_test
           COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(python_${name}_test PROPERTIES TIMEOUT 600 LABELS cluster SKIP_RETURN_CODE 77
                       ENVIRONMENT PYTHONPATH=${PROJECT_BINARY_DIR}/python)
endforeach()

add_test(NAME functions_smoke COMMAND ${PROJECT_SOURCE_DIR}/bench/functions.py --scale 0.01
         --only noop --only call --only cancel --only crash --only executor)
set_tests_properties(functions_smoke PROPERTIES TIMEOUT 120 LABELS cluster
                     ENVIRONMENT PYTHONPATH=${PROJECT_BINARY_DIR}/python)
