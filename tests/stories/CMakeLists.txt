# Seeded stories of a user, with the real programs.
add_test(NAME stories_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/stories.py --count 80
                                   --programs ${PROJECT_BINARY_DIR}/bin)
set_tests_properties(stories_test PROPERTIES TIMEOUT 900 LABELS cluster SKIP_RETURN_CODE 77 PROCESSORS 2)

add_test(NAME stories_pipelines_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/pipelines.py --count 6
                                             --programs ${PROJECT_BINARY_DIR}/bin)
set_tests_properties(stories_pipelines_test PROPERTIES TIMEOUT 900 LABELS cluster PROCESSORS 2)

# These few seeds draw each term and each event of a team.
add_test(NAME stories_team_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/stories.py --seed 1000000166 --count 5
                                        --programs ${PROJECT_BINARY_DIR}/bin)
add_test(NAME stories_team_pipeline_test COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/pipelines.py --seed 1000000000
                                                 --programs ${PROJECT_BINARY_DIR}/bin)
set_tests_properties(stories_team_test stories_team_pipeline_test PROPERTIES TIMEOUT 900 LABELS cluster SKIP_RETURN_CODE 77)
