# One batch, from its options to its outputs.
add_subdirectory(options)
add_subdirectory(input)
add_subdirectory(output)
add_subdirectory(submit)
