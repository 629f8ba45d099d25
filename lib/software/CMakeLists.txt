# Packs and unpacks the software of a batch.
add_library(fanmill_software STATIC activation_files.cc archive.cc editables.cc environment.cc members.cc pack.cc
            pack_cache.cc relocation.cc sent_editables.cc venv_base.cc)
target_link_libraries(fanmill_software PUBLIC fanmill_transfer PRIVATE fanmill_libarchive)
fanmill_cold(fanmill_software)
