# Reads, hashes, sends and writes the files of tasks, for clients and workers.
add_library(fanmill_transfer STATIC download.cc fetch_files.cc file_fault.cc listing.cc prefetcher.cc parallel.cc
            parcel.cc partial_file.cc pieces.cc snapshots.cc store_link.cc target_folder.cc upload.cc
            upload_turns.cc write_group.cc
            replacer.cc target_replacement.cc written_marks.cc)
target_link_libraries(fanmill_transfer PUBLIC fanmill_files fanmill_net fanmill_os
                      PRIVATE absl::cord fanmill_crc32c fanmill_libdeflate fanmill_nettle fanmill_zstd)

# Compares a host's folder with the submitter's directory.
add_library(fanmill_directory STATIC directory.cc)
target_link_libraries(fanmill_directory PUBLIC fanmill_disk fanmill_transfer)

# The client library has no --pipe-part.
add_library(fanmill_part_file STATIC part_file.cc)
target_link_libraries(fanmill_part_file PUBLIC fanmill_files fanmill_os PRIVATE fanmill_crc32c)
