# The version that `--version` prints: 1.2.3+git20261222.f03827e, with the day and the hash of the commit,
# or 1.2.3 where there is no git. A new commit compiles one small file, and links only the executables that
# have fanmill_version. All others keep the plain version of lib/os/process.cc.
if(CMAKE_SCRIPT_MODE_FILE)
  cmake_minimum_required(VERSION 3.25)
  # The folder is named, so that git never finds the commit of a repository around a plain copy.
  execute_process(COMMAND git --git-dir=${SOURCE}/.git rev-list -1 --date=format:%Y%m%d --abbrev=7
                          --format=%cd.%h HEAD
                  OUTPUT_VARIABLE commit ERROR_QUIET RESULT_VARIABLE ignored)
  if(commit MATCHES "([0-9]+\\.[0-9a-f]+)\n$")
    string(APPEND VERSION "+git${CMAKE_MATCH_1}")
  endif()
  # Writes the file only if its text changes.
  file(CONFIGURE OUTPUT ${FILE} @ONLY CONTENT [[
#include <string>

namespace fanmill {
std::string Version() { return "@VERSION@"; }
}  // namespace fanmill
]])
  return()
endif()

set(version ${PROJECT_BINARY_DIR}/version.cc)
add_custom_target(fanmill_version_text BYPRODUCTS ${version} VERBATIM COMMENT "Naming the commit"
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DVERSION=${PROJECT_VERSION} -DFILE=${version}
          -P ${CMAKE_CURRENT_LIST_FILE})
add_library(fanmill_version OBJECT ${version})
add_dependencies(fanmill_version fanmill_version_text)
set_target_properties(fanmill_version PROPERTIES UNITY_BUILD OFF)
