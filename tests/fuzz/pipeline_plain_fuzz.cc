// A pipeline in JSON Lines is refused, or its tasks stay in the folder, and all end.
#include "tests/fuzz/pipeline_text.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  return {R"({"id":"c","run":"cat a b/c","send":["a","b/c","table"],"after":["b"]}
{"id":"a","stage":"s","run":"echo $A","return":"a","expect":"2s","scratch":false}
{"id":"b","run":"./a","return":["b/","\u00e4*","e"],"after":"a"})",
          R"({"id":"a","run":"#!/bin/bash\n./table|cat","log":"l","return-failed":["f","."]}
{"id":"b","run":"let A","shell":"sh -e","scratch":false,"return":"o","temporary":true})",
          R"({"id":"a","run":":","watch":"../w","env":["B=2"],"cpus":2,"no-rerun":true})"};
}

bool Holds(std::string_view input) {
  std::optional<pipeline::Definition> read = ReadPipeline("p.jsonl", input);
  if (!read) return false;
  for (pipeline::NewTask& made : read->tasks) {
    made.ties.watched.clear();  // The target reads no file outside its folder.
    CheckTask(*read, made);
    FANMILL_CHECK(UnpackValues(made.task.payload).value().at(0) == made.task.id);
  }
  return WalkGraph(*read);
}

}  // namespace fanmill::fuzz
