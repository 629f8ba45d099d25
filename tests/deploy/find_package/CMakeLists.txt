# A user's project that finds an installed Fanmill. library_test.sh builds it.
cmake_minimum_required(VERSION 3.16)
project(first CXX)
find_package(Fanmill 0.1 REQUIRED)  # a project that names an earlier release gets this one

add_executable(first_tool ../../../examples/first_tool.cc)
target_link_libraries(first_tool PRIVATE fanmill::tool)
add_executable(first_client ../../../examples/first_client.cc)
target_link_libraries(first_client PRIVATE fanmill::client)
