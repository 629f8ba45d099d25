# Rules that hold for every way to run. Each file takes a table of cases through tests/support/ways.py.
add_python_tests()
