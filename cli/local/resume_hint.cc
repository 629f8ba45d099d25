#include "cli/local/resume_hint.h"

#include <fcntl.h>

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "batch/output/one_line_command.h"
#include "cli/local/failed_tasks.h"
#include "cli/local/run_progress.h"
#include "lib/command/shell_quote.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/size_text.h"
#include "lib/files/paths.h"
#include "lib/terminal/command.h"
#include "lib/transfer/part_file.h"

namespace fanmill::cli {
namespace {

RunProgress ProgressOf(const RunOrder& order) {
  const auto progress = ProgressFile::Open(order.kept_run().ProgressOf(order.facts.round), false);
  return progress.ok() ? progress->last() : RunProgress();
}

// Returns options that double the limits that have stopped tasks, such as " --memory 200M".
std::string HigherLimits(const RunOrder& order, const std::set<std::string>& reached) {
  client::BatchTerms terms = order.options.batch.terms;
  std::erase_if(terms, [&reached](const auto& term) { return !reached.contains(term.first); });
  pb::Spec spec;
  spec.set_handler(order.options.batch.handler);
  client::WriteTerms(terms, spec).IgnoreError();  // The run has checked them.
  const uint64_t had = std::max(spec.needs().memory_bytes(), spec.needs().memory_max_bytes());
  const uint64_t more = std::min(2 * had, order.worker.resources.memory_bytes >> 20 << 20);
  std::string options = more > had ? " --memory " + FormatSize(more) : "";
  if (spec.timeout_percent() > 0) {
    absl::StrAppend(&options, " --timeout ", 2 * spec.timeout_percent(), "%");
  } else if (spec.timeout_us() > 0) {
    options += " --timeout " + FormatDuration(2 * Micros(static_cast<int64_t>(spec.timeout_us())));
  }
  return options;
}

}  // namespace

bool HasChangedPartFile(const BatchOptions& options, const RunFacts& facts) {
  const std::optional<FileFacts> is = FileFacts::Of(options.file);
  if (!options.pipe.part || is == facts.file) return false;
  if (!is || !facts.file || *is != FileFacts{facts.file->size, facts.file->mtime_ns}) return true;
  pb::Files files;
  files.set_part_file_bytes(facts.file->size);
  files.set_part_changed_ns(facts.file->ctime_ns);
  files.set_part_inode(facts.file->inode);
  files.mutable_part_sums()->Assign(facts.part_sums.begin(), facts.part_sums.end());
  files.set_part_may_grow(options.pipe.may_grow);
  const FileDescriptor file(open(options.file.c_str(), O_RDONLY | O_CLOEXEC));
  const BlockRange whole{0, facts.file->size};
  return !CheckPartFile(file.get(), files, {&whole, 1}).ok();
}

bool IsPassedList(const std::string& file) {
  return absl::StartsWith(file, "/dev/fd/") || absl::StartsWith(file, "/proc/self/fd/");
}

// All descriptors that this process opens itself are closed on exec.
bool HasPassedList(const std::string& file) {
  int descriptor = -1;
  (void)absl::SimpleAtoi(file.substr(file.rfind('/') + 1), &descriptor);
  const int flags = fcntl(descriptor, F_GETFD);
  return flags >= 0 && (flags & FD_CLOEXEC) == 0;
}

std::string ContinueCommand(const RunOrder& order, uint64_t number) {
  const bool named = order.facts.durability == Durability::kFull;
  return absl::StrCat(
      "fanmill continue ",
      named ? "--state " + OneLineCommand(ShellQuote(order.options.state)) + " " : "", number);
}

std::string HowToContinue(const RunOrder& order, const std::string& option) {
  const BatchOptions& batch = order.options.batch;
  const bool needs_input = batch.pipe.stream || !ProgressOf(order).sealed;
  const std::string& file = order.stdout_target.name;
  return absl::StrCat(ContinueCommand(order, order.kept_run().number()), option,
                      needs_input && IsPassedList(batch.file) ? " -a <(...)" : "",
                      needs_input && batch.ReadsStdin() ? " < SAME_INPUT" : "",
                      !order.options.PrintsToStdout() || file.empty() ? ""
                      : option == kAllOutput                          ? " > " + file
                                                                      : " >> " + file);
}

void SayHowToContinue(const RunOrder& order) {
  // The process that has run the tasks has stored the facts of the file.
  const absl::StatusOr<RunFacts> facts = RunFacts::Read(order.kept_run().path());
  if (facts.ok() && HasChangedPartFile(order.options.batch, *facts)) {
    return Say(absl::StrCat("this run cannot be resumed, because ",
                            PathText(order.options.batch.file),
                            " has changed; run the whole command again"));
  }
  const RunProgress shown = ProgressOf(order);
  if (shown.over()) {
    const auto reached = FailedTasksFile::ReadLimits(order.kept_run().FailedOf(order.facts.round));
    if (reached.contains(kCommandLimit)) return;  // A hint has named the cure.
    return Say("to run the failed tasks again: " +
               HowToContinue(order, " --failed" + HigherLimits(order, reached)));
  }
  const RunOptions& options = order.options;
  const uint64_t printed = options.output.keep_order ? shown.turn : shown.ended();
  const bool any = options.PrintsToStdout() && printed > 0;
  const std::string outputs =
      absl::StrCat(printed == 1 ? "the output of " : "the outputs of ", CountText(printed, "task"));
  const std::string& file = order.stdout_target.name;
  const bool in_file = any && !file.empty() && order.facts.printed_to.size() <= 1;
  Say(absl::StrCat(in_file ? absl::StrCat(file, " has ", outputs, "; ") : "",
                   "to resume: ", HowToContinue(order)));
  if (any && !options.direct() && order.stdout_target.kind == StdoutTarget::Kind::kPassed) {
    Say(absl::StrCat("to resume and print ", outputs,
                     " again: ", HowToContinue(order, kAllOutput)));
  }
}

}  // namespace fanmill::cli
