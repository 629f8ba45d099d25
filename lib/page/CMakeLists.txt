# The report as one HTML page, and what the dashboard shares with it. Pure: messages in, a string out.
add_library(fanmill_page STATIC html.cc)
target_link_libraries(fanmill_page PUBLIC fanmill_report PRIVATE absl::str_format absl::strings)
fanmill_embed(fanmill_page fanmill::page kBaseCss base.css)
