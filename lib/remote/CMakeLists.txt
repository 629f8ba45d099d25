# Reads and writes folders in object stores, through rclone.
add_library(fanmill_remote STATIC aws_profile.cc file_source.cc media_type.cc object_index.cc object_store.cc
            object_transfer.cc outage_watch.cc pattern_walk.cc publisher.cc rclone.cc rclone_process.cc
            replies.cc staged_product.cc)
target_link_libraries(fanmill_remote PUBLIC fanmill_transfer PRIVATE absl::time nlohmann_json::nlohmann_json)
fanmill_warm(fanmill_remote)
