# The public C++ library: the headers in include/fanmill, and the code behind client.h.
add_library(fanmill_headers INTERFACE)
target_include_directories(fanmill_headers INTERFACE ${PROJECT_SOURCE_DIR}/include)
target_compile_features(fanmill_headers INTERFACE cxx_std_17)
target_link_libraries(fanmill_headers INTERFACE Threads::Threads)
add_library(fanmill::tool ALIAS fanmill_headers)

add_library(fanmill_api STATIC arguments.cc batch_session.cc client.cc result_joiner.cc session.cc)
target_link_libraries(fanmill_api PUBLIC fanmill_headers PRIVATE fanmill_client)
add_library(fanmill::client ALIAS fanmill_api)
