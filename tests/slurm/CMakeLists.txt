# The commands of `fanmill as-slurm`, with real processes. `.ci/run --full` runs judge/ and engines/.
add_python_tests()
