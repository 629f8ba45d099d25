# One command on several hosts, which the tests create in namespaces.
add_python_tests()
