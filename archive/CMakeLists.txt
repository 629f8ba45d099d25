# Proves and copies a stored state.
add_subdirectory(verify)
add_subdirectory(backup)
