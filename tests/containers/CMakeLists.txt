# Containers, with a stand-in for podman. .ci/run --full also runs real.sh.
add_test(NAME container_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mock_test.sh $<TARGET_FILE_DIR:fanmill>)
