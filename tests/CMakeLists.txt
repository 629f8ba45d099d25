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
# They are short, so their COST starts them after all scripts, also in a new build folder.
# MEASURES: filters for those that measure time, which run alone.
function(add_cluster_test target)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" MEASURES)
  list(JOIN arg_MEASURES ":" measures)
  gtest_discover_tests(${target} TEST_FILTER "-${measures}" NO_PRETTY_VALUES
                       PROPERTIES TIMEOUT 180 LABELS cluster COST -1)
  if(measures)
    gtest_discover_tests(${target} TEST_FILTER "${measures}" NO_PRETTY_VALUES
                         PROPERTIES TIMEOUT 180 LABELS cluster COST -2 RUN_SERIAL TRUE)
  endif()
endfunction()

# add_pure_test(NAME TARGET [ARGUMENT...]): adds a test that depends on no clock and no other program, so that
# .ci/run need not repeat it. Each file that it reads must be an argument, or be compiled into the target.
function(add_pure_test name target)
  add_test(NAME ${name} COMMAND ${PROJECT_SOURCE_DIR}/build-aux/once.sh $<TARGET_FILE:${target}> ${ARGN})
  set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
endfunction()

# add_python_test(NAME FILE [ARGUMENT...] [TIMEOUT SECONDS]): adds a test that can import tests/support.
function(add_python_test name file)
  cmake_parse_arguments(PARSE_ARGV 2 arg "" TIMEOUT "")
  if(NOT arg_TIMEOUT)
    set(arg_TIMEOUT 600)
  endif()
  cmake_path(ABSOLUTE_PATH file)
  add_test(NAME ${name} COMMAND ${PROJECT_SOURCE_DIR}/tests/run --build ${PROJECT_BINARY_DIR} ${file}
                                ${arg_UNPARSED_ARGUMENTS})
  set_tests_properties(${name} PROPERTIES TIMEOUT ${arg_TIMEOUT} LABELS cluster SKIP_RETURN_CODE 77)
endfunction()

# add_python_tests([SANITIZED NAME...] [EXCEPT NAME...] [TIMEOUT SECONDS]): adds each NAME_test.py of the folder as
# FOLDER_NAME_test. If SANITIZED is given, a build with a sanitizer gets only these.
function(add_python_tests)
  cmake_parse_arguments(PARSE_ARGV 0 arg "" TIMEOUT "SANITIZED;EXCEPT")
  cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME folder)
  file(GLOB names CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_test.py)
  list(TRANSFORM names REPLACE "_test.py$" "")
  list(REMOVE_ITEM names ${arg_EXCEPT})
  if(FANMILL_SANITIZE AND arg_SANITIZED)
    set(names ${arg_SANITIZED})
  endif()
  foreach(name IN LISTS names)
    add_python_test(${folder}_${name}_test ${name}_test.py TIMEOUT ${arg_TIMEOUT})
  endforeach()
endfunction()

# Under a sanitizer most real clusters are slower than their own leases. ThreadSanitizer gets some,
# because only whole processes have all threads.
if(NOT FANMILL_SANITIZE OR FANMILL_SANITIZE STREQUAL "thread")
  set(real_clusters ON)
endif()

# add_parts(FOLDER... [NEEDS TARGET...]): adds the folders as parts for `./test PART`. Each gets a build
# target and a label for its tests, both named part-FOLDER.
function(add_parts)
  cmake_parse_arguments(PARSE_ARGV 0 arg "" "" NEEDS)
  foreach(part IN LISTS arg_UNPARSED_ARGUMENTS)
    add_subdirectory(${part})
    set_property(DIRECTORY ${part} PROPERTY LABELS part-${part})
    fanmill_targets_below(${part} targets)
    add_custom_target(part-${part})
    add_dependencies(part-${part} ${targets} ${arg_NEEDS})
  endforeach()
endfunction()

set(programs fanmill fanmill-controller fanmill-ventilator fanmill-sink fanmill-worker fanmill-relay)
set_property(DIRECTORY PROPERTY FANMILL_HEAT test)
add_parts(sim command controller core daemon details flags fleet fuzz journal net process report sink
          ventilator worker)
if(NOT FANMILL_SANITIZE)
  add_parts(api chaos containers deploy findings gang loop manual release schedulers slurm stories team ways NEEDS ${programs})
  add_dependencies(part-findings diskfault)
  add_dependencies(part-team diskfault without_calls)
endif()
if(real_clusters)
  add_parts(cluster files operate python NEEDS ${programs})
  if(TARGET diskfault)
    add_dependencies(part-operate diskfault)
  endif()
endif()
add_parts(cli dashboard doctor objects os page pipeline relay software tools verify NEEDS ${programs})

if(NOT real_clusters)
  # Optimised code with ASan takes four times as long to compile. Only the simulator and the fuzzers need it.
  fanmill_warm(fanmill_batch_input fanmill_batch_output fanmill_client fanmill_net fanmill_transfer fanmill-relay
               fanmill_pipeline_costs fanmill_pipeline_file fanmill_pipeline_graph worker_exec worker_files)
  set_target_properties(controller_core PROPERTIES FANMILL_HEAT hot)
endif()
if(FANMILL_SANITIZE)
  # Only the tests of tests/api use this library.
  set_target_properties(fanmill_api PROPERTIES EXCLUDE_FROM_ALL ON)
  return()
endif()

# These tests only read the sources.
add_python_test(layering_test layering_test.py)
add_python_test(faults_test faults_test.py)
