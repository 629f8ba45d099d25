# The libraries that Fanmill uses.
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(fanmill_zmq REQUIRED IMPORTED_TARGET libzmq)
if(PROJECT_IS_TOP_LEVEL)
  set(Protobuf_USE_STATIC_LIBS ON)
endif()
find_package(Protobuf REQUIRED)
find_package(absl REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(spdlog REQUIRED)
if(FANMILL_BUILD_PROGRAMS)
  find_package(CLI11 REQUIRED)
  find_package(SQLite3 REQUIRED)
endif()

# A parent project may use the same libraries, so they stay as they were found.
if(NOT PROJECT_IS_TOP_LEVEL)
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
  set_target_properties(SQLite::SQLite3 PROPERTIES IMPORTED_LOCATION "${sqlite_archive}"
                        INTERFACE_LINK_LIBRARIES m)
endif()

add_library(fanmill_spdlog STATIC ${CMAKE_CURRENT_LIST_DIR}/spdlog.cc)
target_compile_definitions(fanmill_spdlog PUBLIC SPDLOG_COMPILED_LIB SPDLOG_FMT_EXTERNAL)
target_link_libraries(fanmill_spdlog PUBLIC fmt::fmt-header-only Threads::Threads)
