# fanmill doctor: gets into the cluster, judges what lib/doctor has collected, and prints it.
add_library(fanmill_cli_doctor STATIC bundle.cc doctor.cc entrance.cc findings.cc host_checks.cc
            parts.cc ports.cc ring_checks.cc worker_checks.cc)
target_link_libraries(fanmill_cli_doctor PUBLIC fanmill_cli_base PRIVATE nlohmann_json::nlohmann_json)
