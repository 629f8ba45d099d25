# Keeps the build short: the files of a target are compiled together, with a precompiled header, and
# only code that runs for each task is fully optimised.
if(NOT DEFINED CMAKE_UNITY_BUILD)
  set(CMAKE_UNITY_BUILD ON)
endif()
set(CMAKE_UNITY_BUILD_BATCH_SIZE 30)

# Two absolute paths would keep clones in different folders from sharing clang's units in ccache:
# - The precompiled header contains its paths, so ccache gets a constant .sum file to hash in its place.
# - ccache does not rewrite the path in CMake's `-Xclang -include`, so a plain -include replaces it.
#   Only this option lets ccache see a change in the precompiled headers. It names a second file,
#   because clang would replace the first one with the precompiled header.
if(PROJECT_IS_TOP_LEVEL AND CCACHE AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(fanmill_share_clang_units ON)
  list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_PCH_EXTSUM=1)
  set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE> -include <PCH_HEADER>.h)
endif()

# GCC is quicker if it seldom collects its garbage, but a unit then takes up to 3 GB. Ninja runs two more
# units than the machine has processors, and a container may have less memory than its machine.
# The tools that read compile_commands.json do not know this option.
cmake_host_system_information(RESULT fanmill_machine QUERY TOTAL_PHYSICAL_MEMORY NUMBER_OF_LOGICAL_CORES)
list(POP_FRONT fanmill_machine fanmill_mib fanmill_cores)
foreach(limit /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes)
  if(EXISTS ${limit})
    file(STRINGS ${limit} bytes)
    if(bytes MATCHES "^([0-9]+)......$" AND CMAKE_MATCH_1 LESS fanmill_mib)
      set(fanmill_mib ${CMAKE_MATCH_1})
    endif()
  endif()
endforeach()
math(EXPR fanmill_mib "${fanmill_mib} / (${fanmill_cores} + 2)")
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND fanmill_mib GREATER 4096 AND NOT CMAKE_EXPORT_COMPILE_COMMANDS)
  add_compile_options(--param=ggc-min-heapsize=2000000)
endif()

# These options make the same checks with less code. A trap gets its report from ASan's handle_sigill.
# Without PIE, a program starts without relocating the tables of the sanitizers.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND FANMILL_SANITIZE MATCHES "address")
  add_compile_options(-fsanitize-address-outline-instrumentation -fsanitize-address-use-after-return=always
                      -fsanitize-trap=null,alignment,pointer-overflow)
  string(APPEND CMAKE_EXE_LINKER_FLAGS " -no-pie")
endif()

# FANMILL_HEAT is a property of a target, or of a folder for all targets in and below it:
#   hot    runs for each task or message (the default)
#   warm   does a little for each task, or comes first in the link, which keeps the first copy of a template
#   cold   runs once for a command, or waits for a person
#   test   takes longer to compile than to run
define_property(DIRECTORY PROPERTY FANMILL_HEAT INHERITED)
define_property(TARGET PROPERTY FANMILL_HEAT INHERITED)
set_property(DIRECTORY PROPERTY FANMILL_HEAT hot)

function(fanmill_warm)
  set_target_properties(${ARGN} PROPERTIES FANMILL_HEAT warm)
endfunction()

function(fanmill_cold)
  set_target_properties(${ARGN} PROPERTIES FANMILL_HEAT cold)
endfunction()

# Sets `result` to the libraries and executables in and below the folder.
function(fanmill_targets_below folder result)
  get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
  get_directory_property(folders DIRECTORY ${folder} SUBDIRECTORIES)
  foreach(below IN LISTS folders)
    fanmill_targets_below(${below} more)
    list(APPEND targets ${more})
  endforeach()
  set(${result} ${targets} PARENT_SCOPE)
endfunction()

# Lets the target use a precompiled header. A compiler accepts one only with the flags that it was
# made with, so there is one for each heat, with and without GoogleTest.
function(fanmill_precompile target heat flags)
  get_target_property(libraries ${target} LINK_LIBRARIES)
  set(own ${libraries})
  list(FILTER own EXCLUDE REGEX "::|^dl$|^fanmill_headers$|NOTFOUND")
  if(NOT own)
    return()  # it links none of Fanmill's libraries, and so does not read the protocol's headers
  endif()
  # Not nlohmann/json.hpp: each unit would instantiate its parser again.
  set(headers <algorithm> <chrono> <deque> <filesystem> <fstream> <functional> <map> <mutex> <set>
      <thread> <variant> <absl/status/statusor.h> <absl/strings/str_cat.h> <absl/strings/str_format.h>
      <absl/strings/str_join.h> <absl/strings/str_split.h> <proto/records.pb.h>)
  set(owner fanmill_${heat}_header)
  if(libraries MATCHES "GTest::")
    set(owner fanmill_${heat}_gmock_header)
    set(gmock GTest::gmock)
    list(APPEND headers <gmock/gmock.h>)
  endif()
  if(NOT TARGET ${owner})
    file(CONFIGURE OUTPUT ${owner}.cc CONTENT "")
    add_library(${owner} OBJECT ${PROJECT_BINARY_DIR}/${owner}.cc)
    target_link_libraries(${owner} PRIVATE fanmill_proto absl::statusor ${gmock})
    target_compile_options(${owner} PRIVATE ${flags})
    target_precompile_headers(${owner} PRIVATE ${headers})
    if(fanmill_share_clang_units)
      set(header CMakeFiles/${owner}.dir/cmake_pch.hxx)
      file(CONFIGURE OUTPUT ${header}.pch.sum CONTENT "${owner}")
      file(CONFIGURE OUTPUT ${header}.h CONTENT "#include \"cmake_pch.hxx\"")
    elseif(CCACHE)
      set_property(TARGET ${owner} PROPERTY CXX_COMPILER_LAUNCHER
                   sh ${PROJECT_SOURCE_DIR}/build-aux/fresh_header.sh ${CMAKE_CXX_COMPILER_LAUNCHER})
    endif()
  endif()
  target_precompile_headers(${target} REUSE_FROM ${owner})
endfunction()

# Applies the heat of each target. REQUIRES: all targets exist.
function(fanmill_apply_heat)
  set(hot_flags "")
  set(warm_flags $<IF:$<CONFIG:Debug>,-O0,-O1>)
  # -Os compiles longer and runs slower than -O1, but the tarball has a limit.
  set(cold_flags $<IF:$<CONFIG:Debug>,-O0,-Os>)
  set(test_flags -O0)
  fanmill_targets_below(${PROJECT_SOURCE_DIR} targets)
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    if(type MATCHES "UTILITY|INTERFACE")
      continue()
    endif()
    get_target_property(heat ${target} FANMILL_HEAT)
    if(FANMILL_SANITIZE AND heat STREQUAL "cold")
      set(heat warm)
    endif()
    target_compile_options(${target} PRIVATE ${${heat}_flags})
    if(NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
      fanmill_precompile(${target} ${heat} "${${heat}_flags}")
    endif()
  endforeach()
endfunction()
