// The commands that `fanmill submit` would run for what a user types.
#ifndef FANMILL_TESTS_CLI_MADE_COMMANDS_H_
#define FANMILL_TESTS_CLI_MADE_COMMANDS_H_

#include <optional>
#include <string>
#include <vector>

#include "batch/input/task_source.h"
#include "lib/client/value_reader.h"
#include "lib/command/template.h"
#include "lib/flags/command_spec.h"
#include "lib/flags/parse.h"
#include "lib/terminal/command_words.h"
#include "tests/os/temp_dir.h"

namespace fanmill::cli {

using Words = std::vector<std::string>;

struct Made {
  Words commands;  // each as a shell reads it
  std::vector<std::optional<Duration>> costs;
  Words payloads;
  Words blocks;
  pb::Spec spec;
  std::optional<ArrayRange> range;
  std::string error;
};

inline void MakeAll(const BatchOptions& options, InputRules rules, Made& made) {
  absl::StatusOr<pb::Spec> spec = options.ToSpec();
  made.error = std::string(spec.status().message());
  if (!spec.ok()) return;
  absl::StatusOr<TaskSource> source = TaskSource::Open(options, *spec, rules);
  made.error = std::string(source.status().message());
  if (!source.ok()) return;
  if (!options.expect_from.empty()) {
    made.error = std::string(source->ExpectJoblog(options.expect_from, "", *spec).message());
    if (!made.error.empty()) return;
  }
  made.spec = *spec;
  made.range = source->range();
  const Template command(RecipeOf(*spec));
  TaskSource::Task task;
  while (true) {
    const absl::StatusOr<Got> got = source->Next(Seconds(60), task);
    made.error = std::string(got.status().message());
    if (!got.ok() || *got == Got::kEnd) return;
    if (*got == Got::kNothingYet) continue;
    made.commands.push_back(command.CommandLine(task.payload, made.commands.size() + 1));
    made.payloads.emplace_back(task.payload);
    made.blocks.emplace_back(task.block);
    made.costs.push_back(task.cost);
  }
}

// What `fanmill submit WORDS...` would run; stdin is not touched.
inline Made Make(Words words, InputRules rules = kNewestRules) {
  Made made;
  CommandSpec app{"test", ""};
  BatchOptions options;
  options.AddTo(*app.AddSubcommand("submit"));
  words.insert(words.begin(), "submit");
  options.command = TakeCommandWords(app, words);
  made.error = Parse(app, words).error;
  if (made.error.empty()) MakeAll(options, rules, made);
  return made;
}

// The same with these bytes in a file that -a names.
inline Made MakeOf(const std::string& input, Words words, InputRules rules = kNewestRules) {
  const TempDir folder;
  const std::string path = folder / "values";
  WriteFile(path, input);
  words.insert(words.begin(), {"-a", path});
  Made made = Make(words, rules);
  for (size_t at; (at = made.error.find(path)) != std::string::npos;) {
    made.error.replace(at, path.size(), "FILE");
  }
  return made;
}

}  // namespace fanmill::cli

#endif  // FANMILL_TESTS_CLI_MADE_COMMANDS_H_
