# The manual: its links, and the commands of the README, the tutorial, the recipes and the guides.
add_python_test(manual_links_test links_test.py $<TARGET_FILE:fanmill>)

# Where namespaces are not allowed, the clusters of these pages compete for the default ports.
function(add_page_test name)
  add_test(NAME manual_${name}_test COMMAND ${PROJECT_SOURCE_DIR}/tests/support/isolated.sh
           ${PROJECT_SOURCE_DIR}/tests/run ${CMAKE_CURRENT_SOURCE_DIR}/commands_test.py ${PROJECT_BINARY_DIR} ${ARGN})
  set_tests_properties(manual_${name}_test PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 240 LABELS cluster
                       RESOURCE_LOCK default_ports)
endfunction()

add_page_test(checker Checker)
foreach(page readme tutorial recipes pipelines)
  add_page_test(${page} Pages.test_${page})
endforeach()

foreach(guide BATCHES BOOT CHOOSING CLUSTER CONTINUE CPP DOCTOR ESTIMATING FILES FROM-SLURM OBJECTS OPERATING PIPE PIPELINES
              LONG-TASKS PIPELINE-RECIPES PYTHON PYTHON-BATCHES RELAY RUN SCHEDULERS SEEING SEVERAL-HOSTS SHARING SOFTWARE STORAGE TASKS TEAM
              TOOLS VALUES WINDOWS-MACOS)
  add_page_test(guide_${guide} Guide)
  set_property(TEST manual_guide_${guide}_test APPEND PROPERTY ENVIRONMENT GUIDE=${guide}.md)
endforeach()

# The commands of these guides need real servers; see tests/schedulers/ and tests/objects/.
foreach(guide KUBERNETES LAPTOP)
  add_page_test(guide_${guide} Guide.test_is_short Guide.test_each_section_is_an_example_or_a_table_with_few_remarks)
  set_property(TEST manual_guide_${guide}_test APPEND PROPERTY ENVIRONMENT GUIDE=${guide}.md)
endforeach()
