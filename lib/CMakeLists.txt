# The public library and the code below it.
add_subdirectory(core)
add_subdirectory(command)
add_subdirectory(details)
add_subdirectory(files)
add_subdirectory(os)
add_subdirectory(journal)  # The library uses only its checksum.
add_subdirectory(net)
add_subdirectory(report)
add_subdirectory(transfer)
add_subdirectory(software)
add_subdirectory(client)
add_subdirectory(api)

if(FANMILL_BUILD_PROGRAMS)
  add_subdirectory(flags)
  add_subdirectory(daemon)
  add_subdirectory(remote)
endif()
