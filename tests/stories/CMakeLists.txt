# Seeded stories of a user, with the real programs.
add_python_test(stories_test stories.py --count 80 --programs ${PROJECT_BINARY_DIR}/bin TIMEOUT 900)
set_tests_properties(stories_test PROPERTIES PROCESSORS 2)

add_python_test(stories_pipelines_test pipelines.py --count 6 --programs ${PROJECT_BINARY_DIR}/bin TIMEOUT 900)
set_tests_properties(stories_pipelines_test PROPERTIES PROCESSORS 2)

# These few seeds draw each term and each event of a team.
add_python_test(stories_team_test stories.py --seed 1000000166 --count 5 --programs ${PROJECT_BINARY_DIR}/bin TIMEOUT
                900)
add_python_test(stories_team_pipeline_test pipelines.py --seed 1000000000 --programs ${PROJECT_BINARY_DIR}/bin TIMEOUT
                900)

# These few seeds draw each event of several settings and two copies.
add_python_test(stories_copies_test pipelines.py --seed 2000000020 --count 4 --programs ${PROJECT_BINARY_DIR}/bin
                TIMEOUT 900)
set_tests_properties(stories_copies_test PROPERTIES PROCESSORS 2)
