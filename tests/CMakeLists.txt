# targets of this folder
find_package(GTest REQUIRED)

include(GoogleTest)

# The default linker needs seconds for each test.
include(CheckLinkerFlag)
check_linker_flag(CXX -fuse-ld=mold fanmill_has_mold)
if(fanmill_has_mold)
  add_link_options(-fuse-ld=mold)
  # The linker keeps the first copy of a template or inline function. With the libraries before the objects,
  # that is their optimised copy, not the test's own. The default linker does not accept this order.
  string(REGEX REPLACE "(<OBJECTS>) (.*)" "\\2 \\1" CMAKE_CXX_LINK_EXECUTABLE "${CMAKE_CXX_LINK_EXECUTABLE}")
endif()

# Tests with real clusters mostly wait, so each is a test of its own, and they run side by side.
# MEASURES: filters for those that measure time, which run alone.
function(add_cluster_test target)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" MEASURES)
  list(JOIN arg_MEASURES ":" measures)
  gtest_discover_tests(${target} TEST_FILTER "-${measures}" NO_PRETTY_VALUES
                       PROPERTIES TIMEOUT 180 LABELS cluster)
  if(measures)
    gtest_discover_tests(${target} TEST_FILTER "${measures}" NO_PRETTY_VALUES
                         PROPERTIES TIMEOUT 180 LABELS cluster RUN_SERIAL TRUE)
  endif()
endfunction()

# Under a sanitizer most real clusters are slower than their own leases. ThreadSanitizer gets those of
# the relay, the dashboard and the tools, because only whole processes have their threads.
if(NOT FANMILL_SANITIZE OR FANMILL_SANITIZE STREQUAL "thread")
  set(real_clusters ON)
endif()

set_property(DIRECTORY PROPERTY FANMILL_HEAT test)
add_subdirectory(sim)
add_subdirectory(core)
add_subdirectory(fuzz)
add_subdirectory(command)
add_subdirectory(details)
add_subdirectory(os)
add_subdirectory(journal)
add_subdirectory(net)
add_subdirectory(flags)
add_subdirectory(daemon)
add_subdirectory(dashboard)
add_subdirectory(fleet)
add_subdirectory(ventilator)
add_subdirectory(worker)
add_subdirectory(sink)
add_subdirectory(controller)
add_subdirectory(relay)
add_subdirectory(doctor)
add_subdirectory(report)
add_subdirectory(process)
if(real_clusters)
  add_subdirectory(cluster)
endif()
if(NOT FANMILL_SANITIZE)
  add_subdirectory(api)
  add_subdirectory(chaos)
  add_subdirectory(deploy)
  add_subdirectory(files)
  add_subdirectory(manual)
  add_subdirectory(operate)
  add_subdirectory(python)
endif()
add_subdirectory(cli)
add_subdirectory(page)
add_subdirectory(tools)
add_subdirectory(verify)

if(FANMILL_SANITIZE)
  # Only the tests of tests/api use this library.
  set_target_properties(fanmill_api PROPERTIES EXCLUDE_FROM_ALL ON)
  return()
endif()

# These tests only read the sources.
add_test(NAME layering_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/layering_test.py)
add_test(NAME faults_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/faults_test.py ${PROJECT_SOURCE_DIR})
