# Finds the variables and the words with which a task starts in the software of its batch.
add_library(worker_software STATIC container.cc environment_setup.cc step.cc)
target_link_libraries(worker_software PUBLIC fanmill_command fanmill_software worker_process)
fanmill_embed(worker_software fanmill kContainerScript container.sh kTrialScript trial.sh)
fanmill_cold(worker_software)
