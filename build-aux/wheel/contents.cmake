# The component `wheel` has Fanmill's own files in a wheel, apart from those of python/CMakeLists.txt.
# pip puts the wheel's data folder at the root of the environment.
set(data data)
if(SKBUILD)
  set(data ${SKBUILD_DATA_DIR})
endif()
set(only_wheel COMPONENT wheel EXCLUDE_FROM_ALL)

install(TARGETS fanmill fanmill-controller fanmill-ventilator fanmill-sink fanmill-worker fanmill-relay
        DESTINATION ${data}/bin ${only_wheel})
install(PROGRAMS ${CMAKE_CURRENT_LIST_DIR}/cancel.sh DESTINATION ${data}/bin RENAME fanmill-cancel ${only_wheel})
install(DIRECTORY ${PROJECT_BINARY_DIR}/share/man DESTINATION ${data}/share ${only_wheel})
