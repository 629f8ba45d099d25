# Seeded stories of a user, with the real programs.
add_test(NAME stories_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/stories.py --count 80
                                   --programs ${PROJECT_BINARY_DIR}/bin)
set_tests_properties(stories_test PROPERTIES TIMEOUT 900 LABELS cluster SKIP_RETURN_CODE 77 PROCESSORS 2)

add_test(NAME stories_pipelines_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/pipelines.py --count 6
                                             --programs ${PROJECT_BINARY_DIR}/bin)
set_tests_properties(stories_pipelines_test PROPERTIES TIMEOUT 900 LABELS cluster PROCESSORS 2)
