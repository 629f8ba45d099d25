# The Python package against real clusters. `.ci/run --full` has the libraries for executor_libraries_test.py.
# It also runs windows_test.py, through wine.sh.
add_python_tests(SANITIZED executor executor_cluster files EXCEPT executor_libraries windows)

add_python_test(functions_smoke ${PROJECT_SOURCE_DIR}/bench/functions.py --scale 0.01
                --only noop --only call --only cancel --only crash --only executor)
add_python_test(small_maps_smoke ${PROJECT_SOURCE_DIR}/bench/small_maps.py --scale 0.01)
