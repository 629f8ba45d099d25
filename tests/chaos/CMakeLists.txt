# Faults from a seed against real clusters, and what must hold then. Long runs are for hands: see
# CONTRIBUTING.md.
add_python_test(chaos_test chaos.py --seed 1 --for 15s --every 0.7s --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
add_python_test(chaos_door_test chaos.py --door --seed 1 --for 8s --every 0.7s --batch 50 --rollbacks 0 --bin
                ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})

# This library must be loaded first, so it does not work beside a sanitizer.
add_library(diskfault SHARED diskfault.c)
target_link_libraries(diskfault PRIVATE Threads::Threads ${CMAKE_DL_LIBS})
set_target_properties(diskfault PROPERTIES
  LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
foreach(group Sweeps Calls Disks Bits)
  string(TOLOWER disk_${group}_test name)
  add_python_test(${name} disk_test.py ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${group})
endforeach()
add_python_test(state_test state_test.py ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
add_python_test(delivery_test delivery_test.py)
add_python_test(lost_place_test lost_place_test.py)
foreach(group Workers Servers Clients Seals Names Pipelines)
  string(TOLOWER rollback_${group}_test name)
  add_python_test(${name} rollback_test.py ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${group})
endforeach()
