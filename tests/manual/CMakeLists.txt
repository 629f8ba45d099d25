# The manual: its links, and the commands of the README, the tutorial, the recipes and PIPELINES.md.
add_test(NAME manual_links_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/links_test.py $<TARGET_FILE:fanmill>)

# Where namespaces are not allowed, the clusters of these pages compete for the default ports.
foreach(page readme tutorial recipes pipelines)
  add_test(NAME manual_${page}_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/isolated.sh
           python3 ${CMAKE_CURRENT_SOURCE_DIR}/commands_test.py ${PROJECT_BINARY_DIR} Checker Pages.test_${page})
  set_tests_properties(manual_${page}_test PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 240 LABELS cluster
                       RESOURCE_LOCK default_ports)
endforeach()
