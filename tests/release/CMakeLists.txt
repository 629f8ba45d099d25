# The stored states of all releases. The steps "upgrade" and "together" of .ci/run run the other files.
add_python_tests()
