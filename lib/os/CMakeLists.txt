# The operating system: clock, files, processes, threads' mailboxes, signals.
add_library(fanmill_os STATIC cgroup.cc cleaner.cc clone_child.cc file.cc file_lock.cc held_process.cc kernel_check.cc kin.cc
            known_backups.cc landlock.cc last_words.cc name_service.cc own_directory.cc person.cc poller.cc process.cc process_limits.cc process_stat.cc
            subprocess.cc usable_memory.cc user.cc variables_file.cc)
target_link_libraries(fanmill_os PUBLIC fanmill_command fanmill_core absl::status absl::statusor absl::strings Threads::Threads)
target_compile_definitions(fanmill_os PRIVATE FANMILL_VERSION="${PROJECT_VERSION}")
