// RunOptions: what was typed after `fanmill run`.
#ifndef FANMILL_CLI_LOCAL_RUN_OPTIONS_H_
#define FANMILL_CLI_LOCAL_RUN_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "batch/options/batch_options.h"
#include "batch/output/output_options.h"
#include "lib/flags/command_spec.h"

namespace fanmill::cli {

// How many tasks at a time, as a person says it: "8", "+1" and "-1" (more or fewer than there are
// CPUs), "50%" (of the CPUs). What is said by the CPUs gives at least 1. None: it is no such text,
// or too many.
std::optional<uint32_t> ParseSlotCount(std::string text, uint32_t cpus);

// -j. `by_default`: how many tasks run at once without it, for the help.
Option* AddSlots(CommandSpec& app, uint32_t& slots, const char* by_default);

Option* AddOffers(CommandSpec& app, std::vector<std::string>& offers, const char* by_default);

struct RunOptions {
  BatchOptions batch;
  OutputOptions output;
  uint32_t slots = 0;  // -j, which counts tasks; 0: as many as fit
  std::vector<std::string> offers;
  bool ungrouped = false;
  bool line_buffer = false;
  std::string delay;  // least time between the starts of two tasks; empty: none
  bool progress = false;
  std::string report;       // "text", "json", "html"; empty: none
  std::string report_file;  // empty: to stderr
  std::string state;        // below it the run is kept; empty: the environment does not tell where

  void AddTo(CommandSpec& app);
  // As an earlier command line gave them: `words` are all of it, without the program's name.
  static absl::StatusOr<RunOptions> FromWords(std::vector<std::string> words);
  // kInvalidArgument: they do not go together.
  absl::Status Check() const;
  // Likewise: outputs would go to a stdout that is closed.
  absl::Status CheckStdout() const;
  // Likewise, for a cluster. `option` is --controller or --hosts.
  absl::Status CheckForCluster(const char* option) const;
  Duration StartGap() const;  // REQUIRES: Check() was ok
  bool ReadsStdin() const { return batch.ReadsStdin(); }
  bool PrintsToStdout() const;
  bool direct() const { return ungrouped || line_buffer; }  // outputs do not pass through results
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_RUN_OPTIONS_H_
