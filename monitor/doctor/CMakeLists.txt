# The doctor's own node, which collects the evidence. Pure.
add_library(fanmill_doctor STATIC examination.cc visit.cc)
target_link_libraries(fanmill_doctor PUBLIC fanmill_core fanmill_health_proto)

# Judges the evidence.
add_library(fanmill_doctor_checks STATIC batch_checks.cc confinement_checks.cc findings.cc fleet_checks.cc host_checks.cc
            parts.cc peer_checks.cc ports.cc ring_checks.cc worker_checks.cc)
target_link_libraries(fanmill_doctor_checks PUBLIC fanmill_address fanmill_batch_submit fanmill_doctor fanmill_fleet
                      absl::str_format nlohmann_json::nlohmann_json)

# Gets into the cluster, and writes the bundle.
add_library(fanmill_doctor_access STATIC bundle.cc entrance.cc team_checks.cc)
target_link_libraries(fanmill_doctor_access PUBLIC fanmill_doctor_checks fanmill_fleet_control)
fanmill_cold(fanmill_doctor fanmill_doctor_checks fanmill_doctor_access)
