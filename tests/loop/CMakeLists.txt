# Seeded jobs, in a plain loop and in each way to run.
add_python_tests()
