# Files that travel with tasks, and --pipe, with the real programs.
add_python_tests()
if(FANMILL_SANITIZE)
  set_tests_properties(files_space_test PROPERTIES TIMEOUT 1800)
endif()
