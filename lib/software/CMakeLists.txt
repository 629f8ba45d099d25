# Packs and unpacks the software of a batch.
add_library(fanmill_software STATIC environment.cc pack.cc)
target_link_libraries(fanmill_software PUBLIC fanmill_transfer)
