# The libraries that Fanmill uses.
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(fanmill_zmq REQUIRED IMPORTED_TARGET libzmq)
# zmq.h needs no other headers. CMake reorders their folders at its second run, and compiles again.
set_target_properties(PkgConfig::fanmill_zmq PROPERTIES INTERFACE_COMPILE_OPTIONS ""
                      INTERFACE_INCLUDE_DIRECTORIES "${fanmill_zmq_INCLUDEDIR}")
# Protobuf needs Abseil from version 22 on, and only its own CMake files name those libraries.
find_package(Protobuf CONFIG QUIET)
if(NOT Protobuf_FOUND)
  find_library(fanmill_protobuf_archive libprotobuf-lite.a)
  if(PROJECT_IS_TOP_LEVEL AND fanmill_protobuf_archive)
    set(Protobuf_USE_STATIC_LIBS ON)
  endif()
  find_package(Protobuf REQUIRED)
endif()
# SHA-256, compression, tar and CRC-32 for the files of tasks, and UTF-8. An archive spares each start a shared library.
# The shared libarchive would also bring libxml2 and ICU, which tar does not need.
foreach(module nettle libzstd libarchive libdeflate libutf8proc)
  string(REPLACE libzstd zstd name ${module})
  string(REGEX REPLACE ^lib "" stem ${module})
  pkg_check_modules(fanmill_${name} REQUIRED ${module})
  set(names ${stem})
  if(PROJECT_IS_TOP_LEVEL AND Protobuf_USE_STATIC_LIBS)
    list(PREPEND names lib${stem}.a)
  endif()
  find_library(fanmill_${name}_library NAMES ${names} HINTS ${fanmill_${name}_LIBDIR} REQUIRED)
  add_library(fanmill_${name} INTERFACE)
  target_include_directories(fanmill_${name} SYSTEM INTERFACE ${fanmill_${name}_INCLUDEDIR})
  target_link_libraries(fanmill_${name} INTERFACE ${fanmill_${name}_library})
endforeach()
target_link_libraries(fanmill_libarchive INTERFACE fanmill_zstd)
find_package(absl REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(spdlog REQUIRED)
if(FANMILL_BUILD_PROGRAMS)
  find_package(CLI11 REQUIRED)
  find_path(TOML_INCLUDE_DIR toml++/toml.h REQUIRED)  # Its CMake target would link a shared library.
  find_package(SQLite3 REQUIRED)
  set(fanmill_sqlite SQLite::SQLite3)
  if(TARGET SQLite3::SQLite3)  # its name from CMake 4.3 on
    set(fanmill_sqlite SQLite3::SQLite3)
  endif()
endif()

# The libraries stay as they were found if a parent project may use them too, or if protobuf has no
# archive.
if(NOT PROJECT_IS_TOP_LEVEL OR NOT Protobuf_USE_STATIC_LIBS)
  add_library(fanmill_spdlog INTERFACE)
  target_link_libraries(fanmill_spdlog INTERFACE spdlog::spdlog)
  return()
endif()

# Abseil, protobuf, SQLite and spdlog go into the executables: loading their forty shared libraries took
# longer than all that `fanmill run` does for a short task. libzmq stays shared.
get_property(imported DIRECTORY PROPERTY IMPORTED_TARGETS)
list(FILTER imported INCLUDE REGEX "^absl::")
foreach(target IN LISTS imported)
  foreach(config IN ITEMS NONE RELEASE)
    get_target_property(shared ${target} IMPORTED_LOCATION_${config})
    string(REGEX REPLACE "\\.so[.0-9]*$" ".a" archive "${shared}")
    if(EXISTS "${archive}")
      set_target_properties(${target} PROPERTIES IMPORTED_LOCATION_${config} "${archive}")
      list(APPEND absl_archives "${archive}")
    endif()
  endforeach()
endforeach()

find_library(sqlite_archive libsqlite3.a)
if(sqlite_archive)
  # The three servers start seldom. They share the library, which makes each package smaller.
  set(is_server "$<BOOL:$<TARGET_PROPERTY:FANMILL_IS_SERVER>>")
  set(fanmill_sqlite "$<IF:${is_server},${fanmill_sqlite},${sqlite_archive}>" m)
endif()

add_library(fanmill_spdlog STATIC ${CMAKE_CURRENT_LIST_DIR}/spdlog.cc)
target_compile_definitions(fanmill_spdlog PUBLIC SPDLOG_COMPILED_LIB SPDLOG_FMT_EXTERNAL)
target_link_libraries(fanmill_spdlog PUBLIC fmt::fmt-header-only Threads::Threads)
fanmill_cold(fanmill_spdlog)
