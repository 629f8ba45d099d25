#include "cli/input/dry_run.h"

#include <csignal>

#include "cli/base/command.h"
#include "cli/base/stdout.h"
#include "lib/client/value_reader.h"
#include "lib/command/template.h"
#include "lib/core/handlers.h"

namespace fanmill::cli {
namespace {

constexpr Duration kFlushAfter = Millis(20);

absl::Status PrintCommands(TaskSource& source, const pb::Spec& spec) {
  const Template command(RecipeOf(spec));
  const auto line_of = [&](std::string_view payload, uint64_t number) {
    return IsTool(spec.handler()) ? std::string(payload) : command.CommandLine(payload, number);
  };
  TaskSource::Task task;
  for (uint64_t number = 1; SignalSeen() == 0;) {
    const absl::StatusOr<Got> got = source.Next(kFlushAfter, task);
    if (!got.ok()) return got.status();
    if (*got == Got::kEnd) return FlushStdout();
    absl::Status printed = *got == Got::kNothingYet
                               ? FlushStdout()
                               : WriteStdout(line_of(task.payload, number++) + "\n");
    if (!printed.ok()) return printed;
  }
  return absl::CancelledError("interrupted");
}

}  // namespace

int DryRun(TaskSource& source, const pb::Spec& spec) {
  WatchSignals();
  const absl::Status printed = PrintCommands(source, spec);
  if (absl::IsAborted(printed)) return kExitSignalBase + SIGPIPE;  // as quietly as any filter
  return printed.ok() ? kExitOk : Complain(printed);
}

}  // namespace fanmill::cli
