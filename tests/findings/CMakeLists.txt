# The measurements of real processes reach the findings of report, status and run --report.
add_python_tests()
