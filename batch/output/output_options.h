// OutputOptions: what a person asked to be made of the tasks' outputs.
#ifndef FANMILL_BATCH_OUTPUT_OUTPUT_OPTIONS_H_
#define FANMILL_BATCH_OUTPUT_OUTPUT_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "lib/core/range_set.h"
#include "lib/flags/command_spec.h"
#include "lib/os/file.h"

namespace fanmill::cli {

struct OutputOptions {
  bool keep_order = false;
  bool tag = false;
  std::string format;   // "text", "jsonl"; empty: text, unless there is a results directory
  std::string results;  // a directory
  std::string joblog;   // a file
  bool joblog_usage = false;
  std::string return_to;  // the folder for returned files; empty: not given

  // Where outputs that must wait go when they are too many for memory. No option of the command
  // line.
  std::string spool_directory = TemporaryDirectory();
  // Nor these.
  uint32_t round = 0;   // of the run that continues the joblog and the results; 0: both are new
  uint64_t turn = 0;    // with keep_order: all that tasks below it wrote was printed before
  bool is_live = true;  // results arrive soon after their tasks end
  bool synced = false;  // what is flushed survives a crash of the machine too
  // With keep_order: only the tasks at these positions arrive. None: all of them do.
  std::optional<RangeSet> only_tasks = std::nullopt;

  void AddTo(CommandSpec& app);
  // kInvalidArgument: they do not go together.
  absl::Status Check() const;

  bool any() const;  // whether anything was asked for
  bool prints_text() const { return !prints_json() && (results.empty() || asks_for_text()); }
  bool prints_json() const { return format == "jsonl"; }
  bool shows_values() const { return tag || prints_json() || !results.empty() || !joblog.empty(); }

 private:
  bool asks_for_text() const { return format == "text" || keep_order || tag; }
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_OUTPUT_OPTIONS_H_
