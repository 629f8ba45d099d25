# The commands of `fanmill as-slurm`, with real processes. `.ci/run --full` runs judge/ and engines/.
file(GLOB scripts CONFIGURE_DEPENDS *_test.py)
foreach(script IN LISTS scripts)
  cmake_path(GET script STEM name)
  add_test(NAME slurm_${name} COMMAND /usr/bin/python3 ${script})
  set_tests_properties(slurm_${name} PROPERTIES TIMEOUT 600 LABELS cluster SKIP_RETURN_CODE 77
                       ENVIRONMENT "FANMILL_BUILD=${PROJECT_BINARY_DIR};PYTHONPATH=${PROJECT_BINARY_DIR}/python")
endforeach()
