# Faults from a seed against real clusters, and what must hold then. Long runs are for hands: see
# CONTRIBUTING.md.
add_test(NAME chaos_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/chaos.py --seed 1 --for 15s
  --every 0.7s --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
add_test(NAME chaos_door_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/chaos.py --door --seed 1
  --for 8s --every 0.7s --batch 50 --rollbacks 0 --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(chaos_test chaos_door_test PROPERTIES TIMEOUT 300 LABELS cluster)

# This library must be loaded first, so it does not work beside a sanitizer.
add_library(diskfault SHARED diskfault.c)
target_link_libraries(diskfault PRIVATE Threads::Threads ${CMAKE_DL_LIBS})
set_target_properties(diskfault PROPERTIES
  LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
foreach(group Sweeps Calls Disks Bits)
  string(TOLOWER disk_${group}_test name)
  add_test(NAME ${name} COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/disk_test.py
    ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${group})
  set_tests_properties(${name} PROPERTIES TIMEOUT 240 LABELS cluster)
endforeach()
add_test(NAME state_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/state_test.py
  ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(state_test PROPERTIES TIMEOUT 120 LABELS cluster)
foreach(group Workers Servers Clients Seals Names Pipelines)
  string(TOLOWER rollback_${group}_test name)
  add_test(NAME ${name} COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/rollback_test.py
    ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${group})
  set_tests_properties(${name} PROPERTIES TIMEOUT 400 LABELS cluster)
endforeach()
