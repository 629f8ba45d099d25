// The one table of options that say what a batch is and where its values come from.
#ifndef FANMILL_BATCH_OPTIONS_BATCH_OPTIONS_H_
#define FANMILL_BATCH_OPTIONS_BATCH_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "batch/options/file_options.h"
#include "batch/options/pipe_options.h"
#include "batch/options/sharing_options.h"
#include "lib/client/batch_terms.h"
#include "lib/client/status.h"
#include "lib/flags/command_spec.h"

namespace fanmill::cli {

// A part of the help of commands that take these options.
inline constexpr char kPlaceholders[] =
    "Placeholders in COMMAND:\n"
    "  {}      the value, or all values of the task\n"
    "  {.}     the value without its extension\n"
    "  {/}     the last part of a path; {/.} without its extension\n"
    "  {//}    the folder of a path\n"
    "  {2}     the second of several values; also {2.}, {2/} and so on\n"
    "  {NAME}  the value with this name (--header, --jsonl); also {NAME.} and so on\n"
    "  {#}     the number of the task, from 1\n"
    "  {%}     the number of the slot that runs the task, from 1\n";

struct BatchOptions {
  std::string handler = "exec";
  Duration tool_start_timeout{0};  // 0: that of the workers
  std::string file;  // -a; empty: stdin, unless an array is given, or values after :::
  std::string array;
  std::string each;
  bool nul = false;  // values end in NUL
  bool skip_blank = false;
  bool csv = false;
  std::string colsep;
  bool header = false;
  bool jsonl = false;
  uint32_t per_task = 1;  // values for each task
  std::string replace;    // in COMMAND, instead of {}
  PipeOptions pipe;
  FileOptions files;
  client::BatchTerms terms;  // Here, --expect may also be {COLUMN} or "size".
  std::string expect_from;   // a batch, or a joblog
  bool shell = false;
  bool dry_run = false;
  SharingOptions sharing;
  std::vector<std::string> command;  // with ::: and all that follows it
  OptionName name_of = AsTyped;      // for messages

  // Adds COMMAND and all options.
  void AddTo(CommandSpec& app);
  // Adds only the settings: the options for execution, resources, failures and times that do not
  // depend on COMMAND or on the input.
  void AddSettingsTo(CommandSpec& app);
  // Adds the settings that need a cluster, and the options of order.
  void AddClusterOptionsTo(CommandSpec& app);
  void AddTermsTo(CommandSpec& app, client::Term::Scope scope);

  // Checks them and makes the batch of it; an error names the option.
  absl::StatusOr<pb::Spec> ToSpec() const;
  // Checks the settings and writes them to a new spec that has its handler. The order between
  // batches needs a cluster: see SharingOptions::Resolve. `expects_by_task` skips --expect.
  absl::Status WriteSettings(pb::Spec& spec, bool expects_by_task = false) const;
  // Returns the value of a term, or `absent` if its option was not given.
  std::string ValueOf(const char* option, const char* absent = "") const;
  // What stands between the braces, where --expect names one of a task's values.
  std::optional<std::string> ExpectColumn() const;
  bool ExpectsSize() const { return ValueOf("--expect") == "size"; }
  bool ReadsStdin() const;  // for values

 private:
  void AddInputTo(CommandSpec& app);
};

// Duration::max() when the text is empty; an error that names the option when it is no duration.
absl::StatusOr<Duration> DurationOption(const char* option, const std::string& text);

// Adds the option of one term, which stores its values in `terms`.
Option& AddTerm(CommandSpec& app, const client::Term& term, client::BatchTerms& terms);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_BATCH_OPTIONS_H_
