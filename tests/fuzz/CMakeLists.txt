# Fuzz targets: each is one file with a property. `./test fuzz` runs them with clang's fuzzing engine;
# ctest runs them over seeded mutations of their samples.
add_library(fuzz_main OBJECT main.cc)
target_link_libraries(fuzz_main PUBLIC fanmill_core)
if(FANMILL_SANITIZE MATCHES fuzzer)
  target_compile_definitions(fuzz_main PRIVATE FANMILL_FUZZER)
  target_link_options(fuzz_main INTERFACE -fsanitize=fuzzer)
endif()

# fuzz_target(NAME MUTATIONS LIBRARY...): builds NAME_fuzz; ctest tries so many mutations, or a
# fifth of them under a sanitizer.
function(fuzz_target name mutations)
  add_executable(${name}_fuzz ${name}_fuzz.cc)
  target_link_libraries(${name}_fuzz PRIVATE fuzz_main ${ARGN})
  if(FANMILL_SANITIZE)
    math(EXPR mutations "${mutations} / 5")
  endif()
  add_test(NAME ${name}_fuzz COMMAND ${name}_fuzz --mutate 1 ${mutations})
endfunction()

fuzz_target(decode 100000 fanmill_core)
target_sources(decode_fuzz PRIVATE ../core/sample_messages.cc)
fuzz_target(checkpoint 10000 sink_core fanmill_verify)
fuzz_target(details 5000 fanmill_details)
fuzz_target(file_list 5000 fanmill_files)
fuzz_target(jsonl 10000 fanmill_readers nlohmann_json::nlohmann_json)
fuzz_target(joblog 10000 fanmill_readers fanmill_command)
fuzz_target(table 10000 fanmill_readers)
fuzz_target(header 10000 fanmill_readers)
fuzz_target(address 10000 fanmill_address)
fuzz_target(handshake 10000 relay_core)
fuzz_target(health 3000 fanmill_doctor_checks)
fuzz_target(journal 300 fanmill_verify_files)
fuzz_target(key 1000 fanmill_address)
fuzz_target(kept_run 3000 fanmill_journal nlohmann_json::nlohmann_json)
# The library of these files would link all roles, and the engine reads their counters for each input.
target_sources(kept_run_fuzz PRIVATE ../../cli/local/failed_tasks.cc ../../cli/local/run_facts.cc
               ../../cli/local/run_progress.cc ../../cli/output/text_file.cc)
fuzz_target(offer 10000 fanmill_core worker_process)
fuzz_target(records 10000 fanmill_files)
fuzz_target(recovery 10000 fanmill_verify controller_core sink_core ventilator_core)
fuzz_target(template 10000 fanmill_command absl::strings)
fuzz_target(tool_answers 10000 fanmill_core)
target_sources(tool_answers_fuzz PRIVATE ../../worker/tool/answer_reader.cc)
