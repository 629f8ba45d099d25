# Fanmill: every folder lists its own targets; the dependency rule stands in docs/ARCHITECTURE.md
# and tests/layering_test.py holds the tree to it.
cmake_minimum_required(VERSION 3.25)
project(fanmill LANGUAGES CXX)
# Not in project(), which would also give it to a parent project that has no version.
set(PROJECT_VERSION 0.3.0)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
# Assertions stay on in production: a wrong answer is worse than a restart.
string(REPLACE "-DNDEBUG" "" CMAKE_CXX_FLAGS_RELEASE "${CMAKE_CXX_FLAGS_RELEASE}")
if(PROJECT_IS_TOP_LEVEL)  # -O3 compiles longer, and the programs are no faster
  string(REPLACE "-O3" "-O2" CMAKE_CXX_FLAGS_RELEASE "${CMAKE_CXX_FLAGS_RELEASE}")
endif()
# Small executables start sooner.
add_compile_options(-ffunction-sections -fdata-sections)
add_link_options(LINKER:--gc-sections)

# Inside another project, that one decides.
if(PROJECT_IS_TOP_LEVEL)
  find_program(CCACHE ccache)
  if(CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
    # Paths relative to the checkout, so that a clone in another folder finds what this one compiled.
    # The sloppiness lets it cache precompiled headers, also right after protoc has written their sources.
    set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}
        CCACHE_NOHASHDIR=1
        CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${CCACHE})
  endif()
  set(FANMILL_BUILD_PROGRAMS ON)
else()
  option(FANMILL_BUILD_PROGRAMS "Build the fanmill command and the daemons too" OFF)
  if(NOT FANMILL_BUILD_PROGRAMS)
    set_directory_properties(PROPERTIES EXCLUDE_FROM_ALL ON)  # the parent builds only what it links
  endif()
endif()

set(can_test OFF)
if(PROJECT_IS_TOP_LEVEL)
  find_package(GTest QUIET)
  set(can_test ${GTest_FOUND})
endif()
option(FANMILL_BUILD_TESTS "Build the tests (default: if GoogleTest is installed)" ${can_test})
option(FANMILL_BUILD_BENCH "Build the benchmarks" ${PROJECT_IS_TOP_LEVEL})
set(FANMILL_SANITIZE "" CACHE STRING "Sanitizers, as for -fsanitize= (address,undefined | thread)")
option(FANMILL_FUZZ "Build the fuzz targets with clang's engine" OFF)

# Messages name files as they stand in this tree, whatever folder it lies in.
add_compile_options(-ffile-prefix-map=${PROJECT_SOURCE_DIR}/=)
# The last three are false alarms of GCC 12 inside std::string (its bug 105329).
add_compile_options(-Wall -Wextra -Wno-unused-parameter -Wno-stringop-overflow -Wno-array-bounds -Wno-restrict)
if(FANMILL_SANITIZE)
  add_compile_options(-fsanitize=${FANMILL_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${FANMILL_SANITIZE})
endif()

# Before all folders: a C compiler of another maker changes the suffix of precompiled headers.
if(FANMILL_BUILD_TESTS)
  enable_language(C)
  enable_testing()
endif()

include(build-aux/compile_time.cmake)
include(build-aux/dependencies.cmake)
include(build-aux/embed.cmake)
include_directories(${PROJECT_SOURCE_DIR})

add_subdirectory(proto)
add_subdirectory(lib)
if(NOT FANMILL_BUILD_PROGRAMS)
  return()
endif()

include(build-aux/man_pages.cmake)
include(build-aux/version.cmake)
add_subdirectory(ventilator)
add_subdirectory(worker)
add_subdirectory(sink)
if(FANMILL_BUILD_BENCH)
  add_subdirectory(bench)
endif()
add_subdirectory(controller)
add_subdirectory(relay)
add_subdirectory(batch)
add_subdirectory(archive)
add_subdirectory(fleet)
add_subdirectory(monitor)
add_subdirectory(slurm)
add_subdirectory(pipeline)
add_subdirectory(cli)
if(FANMILL_BUILD_TESTS)
  add_subdirectory(tests)
endif()

if(PROJECT_IS_TOP_LEVEL)
  add_subdirectory(python)
  add_subdirectory(deploy/systemd)
  include(build-aux/packages.cmake)
  include(build-aux/wheel/contents.cmake)
  fanmill_apply_heat()
endif()
