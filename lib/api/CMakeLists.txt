# The public C++ library: the headers in include/fanmill, and the code behind client.h.
add_library(fanmill_headers INTERFACE)
target_include_directories(fanmill_headers INTERFACE ${PROJECT_SOURCE_DIR}/include)
target_compile_features(fanmill_headers INTERFACE cxx_std_17)
target_link_libraries(fanmill_headers INTERFACE Threads::Threads)
add_library(fanmill::tool ALIAS fanmill_headers)

add_library(fanmill_api STATIC arguments.cc batch_files.cc batch_session.cc client.cc result_joiner.cc
            session.cc)
target_link_libraries(fanmill_api PUBLIC fanmill_headers PRIVATE fanmill_client)
add_library(fanmill::client ALIAS fanmill_api)

# It takes the place of nettle in libfanmill.a, and in a parent project that builds only the library.
add_library(fanmill_nettle_on_demand STATIC nettle_on_demand.cc)
target_include_directories(fanmill_nettle_on_demand SYSTEM PRIVATE ${fanmill_nettle_INCLUDEDIR})
target_link_libraries(fanmill_nettle_on_demand PRIVATE fanmill_headers ${CMAKE_DL_LIBS})
if(NOT FANMILL_BUILD_PROGRAMS)
  set_target_properties(fanmill_nettle PROPERTIES INTERFACE_LINK_LIBRARIES fanmill_nettle_on_demand)
endif()
