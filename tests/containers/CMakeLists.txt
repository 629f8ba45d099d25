# Containers, with a stand-in for podman. .ci/run --full also runs real.sh.
# The end of each task scans /proc, which is short in a real container.
add_test(NAME container_test COMMAND ${PROJECT_SOURCE_DIR}/tests/support/isolated.sh
         ${CMAKE_CURRENT_SOURCE_DIR}/mock_test.sh $<TARGET_FILE_DIR:fanmill>)
