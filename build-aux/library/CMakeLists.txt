# The installed C++ library: the headers, one archive, and the files for find_package and pkg-config.
include(CMakePackageConfigHelpers)
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME libfanmill-dev)

# libfanmill.a is one object file with all the code that the client needs, except libzmq and nettle. Only the
# namespace fanmill::api stays global, so a program can have its own Abseil, protobuf, spdlog or zstd.
set(parts fanmill_client fanmill_report fanmill_net fanmill_address fanmill_os fanmill_command fanmill_core
    fanmill_directory fanmill_software fanmill_transfer fanmill_crc32c fanmill_disk fanmill_files fanmill_nettle_on_demand
    fanmill_details fanmill_details_proto fanmill_proto fanmill_spdlog protobuf::libprotobuf-lite)
list(TRANSFORM parts REPLACE ".+" "$<TARGET_FILE:\\0>")
add_custom_command(OUTPUT libfanmill.a DEPENDS fanmill_api ${parts} VERBATIM
  # The final link must not replace inline functions by the program's copies, so their groups end here.
  # The tables of pointers stay apart, because one that lists all formats of libarchive would keep them all.
  COMMAND ${CMAKE_LINKER} -r --force-group-allocation --unique=.data.rel* -o all.o
          --whole-archive $<TARGET_FILE:fanmill_api> --no-whole-archive
          --start-group ${parts} ${absl_archives} ${fanmill_zstd_library}
          ${fanmill_libarchive_library} ${fanmill_libdeflate_library} ${fanmill_libutf8proc_library} --end-group
  # objcopy hides GCC's "unique" symbols only after they have become weak.
  COMMAND sh -c "'${CMAKE_NM}' -P all.o | sed -n 's/^/-W/; s/ u .*//p' >unique"
  COMMAND ${CMAKE_OBJCOPY} @unique all.o
  COMMAND ${CMAKE_OBJCOPY} --wildcard -G _ZN7fanmill3api* -G _ZNK7fanmill3api* -G _ZT?N7fanmill3api* all.o
  COMMAND ${CMAKE_LINKER} -r --gc-sections --gc-keep-exported -o fanmill.o all.o
  # The linker drops libarchive's other formats, but keeps the undefined names that they use.
  COMMAND ${CMAKE_OBJCOPY} --strip-unneeded --wildcard -K _Z* fanmill.o
  COMMAND ${CMAKE_AR} rcs libfanmill.a fanmill.o)
add_custom_target(fanmill_archive ALL DEPENDS libfanmill.a)
if(FANMILL_BUILD_TESTS)
  add_dependencies(part-deploy fanmill_archive)
  add_dependencies(part-manual fanmill_archive)
endif()

# Both kinds of files find the installation from their own place, so it can be moved.
set(config ${CMAKE_INSTALL_LIBDIR}/cmake/Fanmill)
write_basic_package_version_file(FanmillConfigVersion.cmake COMPATIBILITY SameMajorVersion)
file(RELATIVE_PATH lib_to_include ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
configure_file(FanmillConfig.cmake.in FanmillConfig.cmake @ONLY)
configure_file(fanmill.pc.in fanmill.pc @ONLY)

set(here ${CMAKE_CURRENT_BINARY_DIR})
install(DIRECTORY ${PROJECT_SOURCE_DIR}/include/ TYPE INCLUDE)
install(FILES ${here}/libfanmill.a TYPE LIB)
install(FILES ${here}/FanmillConfig.cmake ${here}/FanmillConfigVersion.cmake DESTINATION ${config})
install(FILES ${here}/fanmill.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
