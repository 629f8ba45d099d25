# targets of this folder
find_package(GTest REQUIRED)

include(GoogleTest)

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

add_subdirectory(sim)
# Compiling the rest takes longer than running it.
add_compile_options(-O0)
add_subdirectory(core)
add_subdirectory(fuzz)
add_subdirectory(command)
add_subdirectory(details)
add_subdirectory(os)
add_subdirectory(journal)
add_subdirectory(net)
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
# Under a sanitizer real clusters are slower than their own leases.
if(NOT FANMILL_SANITIZE)
  add_subdirectory(cluster)
  add_subdirectory(api)
  add_subdirectory(chaos)
  add_subdirectory(deploy)
  add_subdirectory(python)
endif()
add_subdirectory(cli)
add_subdirectory(page)
add_subdirectory(tools)
add_subdirectory(verify)

add_test(NAME layering_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/layering_test.py)

add_test(NAME faults_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/faults_test.py ${PROJECT_SOURCE_DIR})
