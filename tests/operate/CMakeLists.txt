# The commands that operate a batch, beside a real cluster.
add_python_tests(SANITIZED driver grants pipeline sharing_options)
