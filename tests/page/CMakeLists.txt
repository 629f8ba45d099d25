# The report page, of batches that never ran. tests/browser/ opens the sample pages in Chromium.
add_library(made_batch STATIC made_batch.cc)
target_link_libraries(made_batch PUBLIC fanmill_page fanmill_pipeline_views)

add_executable(page_test html_test.cc order_advice_test.cc pipeline_costs_test.cc pipeline_findings_test.cc
               pipeline_views_test.cc replay_test.cc report_page_test.cc sharing_page_test.cc)
target_link_libraries(page_test PRIVATE made_batch absl::strings GTest::gmock GTest::gtest_main)
add_pure_test(page_test page_test)

add_executable(sample_pages sample_pages.cc)
target_link_libraries(sample_pages PRIVATE made_batch)

# The two commands that write it, with real tasks.
if(NOT FANMILL_SANITIZE)
  add_python_test(html_report_test html_report_test.py ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
endif()
