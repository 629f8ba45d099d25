# The protocol of `fanmill doctor`: the doctor's own node, and the answer of every other node. Pure.
add_library(fanmill_doctor STATIC examination.cc health_reporter.cc visit.cc)
target_link_libraries(fanmill_doctor PUBLIC fanmill_core fanmill_health_proto)
fanmill_cold(fanmill_doctor)
