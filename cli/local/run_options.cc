#include "cli/local/run_options.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "batch/input/run_times.h"
#include "batch/options/foreign_options.h"
#include "lib/core/duration_text.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/journal/state_directory.h"
#include "lib/os/user.h"
#include "lib/terminal/command.h"
#include "lib/terminal/command_words.h"
#include "worker/process/usable_cpus.h"

namespace fanmill::cli {
namespace {

// Replaces a text that is relative to the number of CPUs with the number.
std::string ReadSlots(std::string& text) {
  const std::optional<uint32_t> count = ParseSlotCount(text, static_cast<uint32_t>(UsableCpus()));
  if (!count.has_value()) {
    return absl::StrCat("'", Printable(text, kTypedBytesShown),
                        "' is not a number of tasks: write a number from 1 to ", kSlotsPerWorkerMax,
                        ", or +1, -1 or 50%, relative to the number of CPUs");
  }
  text = absl::StrCat(*count);
  return "";
}

absl::Status CheckOwnHandler(const BatchOptions& batch) {
  if (IsWorkersTool(batch.handler)) {
    return absl::InvalidArgumentError(
        absl::StrCat("--handler '", Printable(batch.handler, kTypedBytesShown),
                     "' does not exist (expected exec, sleep or noop). To run a tool here, use "
                     "--tool COMMAND; for a tool of a cluster's workers, use fanmill submit"));
  }
  return absl::OkStatus();
}

}  // namespace

std::optional<uint32_t> ParseSlotCount(std::string text, uint32_t cpus) {
  const bool percent = text.ends_with('%');
  const char sign = !percent && (text.starts_with('+') || text.starts_with('-')) ? text[0] : '\0';
  if (percent) text.pop_back();
  if (sign != '\0') text.erase(0, 1);
  uint32_t number = 0;
  const bool digits = text.find_first_not_of("0123456789") == text.npos;
  if (!digits || !absl::SimpleAtoi(text, &number)) return std::nullopt;
  int64_t count = number;
  if (percent) count = count * cpus / 100;
  if (sign == '+') count = cpus + count;
  if (sign == '-') count = cpus - count;
  if (percent || sign != '\0') count = std::max<int64_t>(count, 1);
  if (count < 1 || count > int64_t{kSlotsPerWorkerMax}) return std::nullopt;
  return static_cast<uint32_t>(count);
}

Option* AddSlots(CommandSpec& app, uint32_t& slots, const char* by_default) {
  return app
      .AddOption("-j,-P,--slots", slots,
                 "run N tasks at once; +N, -N and 50% are relative to the number of CPUs")
      ->Check(ReadSlots)
      ->ValueName("N")
      ->Default(by_default)
      ->Group(kExecutionOptions);
}

Option* AddOffers(CommandSpec& app, std::vector<std::string>& offers, const char* by_default) {
  return app
      .AddOption("--offer", offers,
                 "name the items of this machine for --need, such as gpu=0,1 or licence=1-4. "
                 "gpu=auto stands for all GPUs that nvidia-smi lists")
      ->ValueName("NAME=ITEMS")
      ->Default(by_default)
      ->Group(kResourceOptions);
}

void RunOptions::AddTo(CommandSpec& app) {
  AddSlots(app, slots, "one per CPU, or as many as their needs allow");
  batch.AddTo(app);
  AddOffers(app, offers, "the GPUs in $CUDA_VISIBLE_DEVICES or $ROCR_VISIBLE_DEVICES");
  output.AddTo(app);
  app.AddFlag("--line-buffer", line_buffer, "print each line as soon as it is complete");
  app.AddFlag("-u,--ungroup", ungrouped, "let the tasks write to stdout and stderr directly");
  app.AddFlag("--progress", progress,
              "show progress even where it is off by default (stdout is a pipe, stderr is no "
              "terminal, -u, --line-buffer), there as a line every 10 s. NO_COLOR=1 turns colours "
              "off");
  OneOf(app.AddOption("--report", report,
                      "at the end, print to stderr where the time went; html needs --report-file"),
        {"text", "json", "html"});
  app.AddOption("--report-file", report_file,
                "write the report to FILE, as JSON unless --report names another format")
      ->Check(NamesFile)
      ->ValueName("FILE");
  app.option_group = kTimeOptions;
  app.AddOption("--delay", delay,
                "start tasks at least this far apart, such as 100ms for 10 tasks per second")
      ->Check(NotEmpty)
      ->ValueName("DURATION");
  app.option_group = kFailureOptions;
  state = DefaultState();
  AddStateDirectory(
      app, state,
      "where to keep the run until it succeeds, for fanmill continue. If given on the "
      "command line, the run also survives a crash of the machine, at the cost of "
      "syncing to disk");
  for (const char* name : {"--hold", "--min-workers", "--start-timeout"}) {
    app.FindOption(name)->Group(kUnlisted);  // they work only with --controller
  }
  AddForeignNames(app);
}

absl::StatusOr<RunOptions> RunOptions::FromWords(std::vector<std::string> words) {
  CommandSpec app("fanmill", "");
  ClusterOptions cluster;
  AddClusterOptions(app, cluster);
  RunOptions options;
  options.AddTo(*app.AddSubcommand("run"));
  const std::vector<std::string> command = TakeCommandWords(app, words);
  if (const Parsed parsed = Parse(app, std::move(words)); !parsed.error.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "this version of Fanmill does not accept the command line of the run: ", parsed.error));
  }
  options.batch.command = command;
  return options;
}

Duration RunOptions::StartGap() const { return ParseDuration(delay).value_or(Duration{0}); }

bool RunOptions::PrintsToStdout() const {
  return direct() || batch.dry_run || output.prints_text() || output.prints_json();
}

absl::Status RunOptions::Check() const {
  if (absl::Status exists = CheckOwnHandler(batch); !exists.ok()) return exists;
  if (batch.terms.contains("--hold") || batch.ValueOf("--min-workers", "1") != "1" ||
      batch.terms.contains("--start-timeout")) {
    return absl::InvalidArgumentError(
        "--hold, --min-workers and --start-timeout work only on a cluster: add --controller, or "
        "remove them");
  }
  if (NamesBatch(batch.expect_from)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--expect-from ", Printable(batch.expect_from, kTypedBytesShown),
        ": only a cluster has batches. Name the file of an earlier --joblog, or add --controller"));
  }
  if (const auto gap = DurationOption("--delay", delay); !gap.ok()) return gap.status();
  if (report == "html" && report_file.empty()) {
    return absl::InvalidArgumentError("--report html needs a file: add --report-file report.html");
  }
  if (ungrouped && line_buffer) {
    return absl::InvalidArgumentError("-u cannot be combined with --line-buffer");
  }
  const bool asks_for_order = output.keep_order || output.prints_json() || !output.results.empty();
  if (direct() && asks_for_order) {
    return absl::InvalidArgumentError(
        absl::StrCat(ungrouped ? "-u" : "--line-buffer",
                     " cannot be combined with -k, --output jsonl or --results: they need the "
                     "whole output of each task"));
  }
  if (ungrouped && output.tag) {
    return absl::InvalidArgumentError(
        "-u cannot be combined with --tag: use --line-buffer instead");
  }
  if (direct() && batch.handler != "exec") {
    return absl::InvalidArgumentError(
        "-u and --line-buffer work only with COMMAND, not with --handler or --tool");
  }
  return output.Check();
}

absl::Status RunOptions::CheckStdout() const {
  if (!PrintsToStdout() || fcntl(STDOUT_FILENO, F_GETFD) >= 0) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "stdout is closed, so the outputs of the tasks cannot be printed: redirect it to a file or "
      "to /dev/null, or use --results DIR");
}

absl::Status RunOptions::CheckForCluster(const char* option) const {
  if (absl::Status exists = CheckOwnHandler(batch); !exists.ok()) return exists;
  if (!offers.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the workers of the cluster offer their own items (fanmill-worker --offer): drop either "
        "--offer or ",
        option));
  }
  const bool here_alone = direct() || !delay.empty() || !report.empty() || !report_file.empty();
  if (!here_alone) return output.Check();
  return absl::InvalidArgumentError(absl::StrCat(
      "-u, --line-buffer, --delay, --report and --report-file work only on this machine: remove "
      "them, or ",
      option, ". For the report of a batch on a cluster, use fanmill report"));
}

}  // namespace fanmill::cli
