// The content of a pipeline's file, and its two readers. A path in a task is a pattern, so a
// literal one has escapes.
#ifndef FANMILL_PIPELINE_FILE_DEFINITION_H_
#define FANMILL_PIPELINE_FILE_DEFINITION_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "batch/options/batch_options.h"
#include "lib/files/paths.h"
#include "pipeline/file/digest.h"

namespace fanmill::pipeline {

inline constexpr size_t kTasksMax = 1'000'000;
inline constexpr size_t kEdgesMax = 10'000'000;
inline constexpr size_t kStagesMax = 256;  // and so many distinct settings
inline constexpr size_t kTomlBytesMax = 1 << 20;
inline constexpr size_t kArgumentBytesMax = (128 << 10) - 1;  // the limit of Linux
inline constexpr char kTooManyTasks[] =
    "a pipeline has at most 1,000,000 tasks; give each task more work";
inline constexpr char kTooManyEdges[] =
    "a pipeline has at most 10,000,000 edges; send a folder instead of its files";

// A submitted task without a scratch folder does not start if the file in this variable exists.
inline constexpr char kFenceVariable[] = "FANMILL_FENCE";

// With `header`, this name stands for the file of `each` among a task's values.
inline constexpr char kNameOfEach[] = "each";

using Words = std::vector<std::string>;

// The part that the tasks of one batch share.
struct Settings {
  bool has_scratch() const { return spec.files().scratch(); }
  bool has_own_shell() const { return !shell.empty() && !spec.strict(); }

  uint32_t stage = 0;
  uint32_t line = 0;
  Digest digest;  // of the stage's name and its options
  pb::Spec spec;
  std::vector<PathPattern> excluded;  // by `exclude`, and then by .fanmillignore
  size_t own_excluded = 0;            // the number of the former
  std::string software = {};          // the environment or the image, as the file names it
  std::string counted_terms = {};     // for reuse, such as "--ok-exit 1"
  bool is_temporary = false;
  bool allows_empty = false;
  bool has_callers_path = false;  // The spec has PATH only because the script names it.
  Words shell = {};               // the words before -c; empty: /bin/sh
  size_t script_parts = 0;        // in each payload; 0: the spec has the script
};

struct Task {
  std::string id;
  std::string payload;
  Digest command;  // It covers the script, its shell, `return`, `scratch` and `counted_terms`.
  uint32_t line = 0;
  uint32_t settings = 0;
  std::optional<Duration> cost;
  Words products_in_place;  // their paths, with scratch = false
  std::string each;         // its file of `each`, with scratch = false
};

// The keys that connect tasks.
struct Ties {
  // Returns the sent patterns, and then the watched ones.
  Words Inputs() const {
    Words all = sent;
    all.insert(all.end(), watched.begin(), watched.end());
    return all;
  }

  Words sent;
  Words watched;
  Words returned;
  Words after;
  std::string log = {};  // a path without escapes; empty: the output is printed
  Words returned_failed = {};
  Words checkpoints = {};
};

struct NewTask {
  Task task;
  Ties ties;
};

// A stage of the plain form has only a name and a line. In TOML, stage N has the settings N.
struct Stage {
  uint32_t LineOf(const std::string& key) const {
    return lines.contains(key) ? lines.at(key) : line;
  }
  bool has_lists() const { return !options.command.empty(); }  // of the key `values`
  bool has_combinations() const {
    return has_lists() && (!each.empty() || std::ranges::count(options.command, ":::") > 0);
  }

  std::string name;
  uint32_t line = 0;
  std::string run;
  std::string each;
  std::string guessed_program;  // the last of its inputs in `ties`, or empty
  std::string table_copy;       // of a remote arg-file, while the stage is expanded
  bool has_values = false;
  std::set<std::string> parameters;  // the names of those that can change its products
  Ties ties;                         // with their placeholders
  Words returned_by_others;          // the words of `return` that have parameters, with {} for each
  cli::BatchOptions options;         // It has the other sources of values.
  std::map<std::string, uint32_t> lines;  // of its keys
};

struct Definition {
  // Returns kInvalidArgument with "FILE:LINE: TEXT".
  absl::Status Fault(uint32_t line, const std::string& text) const {
    return absl::InvalidArgumentError(absl::StrCat(shown, ":", line, ": ", text));
  }
  // Adds a notice, unless it has been added before or there are many. Line 0 gives only the text.
  void Note(uint32_t line, const std::string& text);
  bool is_plain() const { return shown.ends_with(".jsonl"); }
  // Returns kNotFound, with the similar name, if there is no such stage.
  absl::StatusOr<uint32_t> FindStage(const std::string& name) const;

  // The caller sets the first five.
  std::string shown;      // the file, as messages name it
  std::string folder;     // absolute
  Words environment;      // NAME=VALUE
  Words assignments;      // of --set: NAME=VALUE
  bool is_strict = true;  // as in Order

  Words parameters;  // NAME=VALUE, sorted
  Words notices;     // a line for each likely mistake in the file or its tables
  std::set<std::string> used_variables;
  std::set<std::string> secrets;  // the names, of all stages
  pb::Remotes remotes;
  std::deque<Stage> stages;
  std::deque<Settings> settings;
  std::deque<NewTask> tasks;  // of the plain form
};

// REQUIRES: the descriptor is that of a regular file.
absl::Status ReadToml(int fd, Definition& pipeline);
absl::Status ReadPlain(int fd, Definition& pipeline);

// Returns at most `room` tasks of a TOML stage, and completes its spec. `matches` has the values of
// `each`. REQUIRES: its arg-file exists.
absl::StatusOr<std::deque<NewTask>> TasksOfStage(Definition& pipeline, uint32_t index,
                                                 std::span<const std::string> matches, size_t room);

// Returns the user's script, with the task's values.
std::string ScriptOf(const Definition& pipeline, const Task& task);
// Returns the patterns of `return`, with the task's values. They are clean, sorted and unique.
Words ReturnsOf(const Definition& pipeline, const Task& task);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_FILE_DEFINITION_H_
