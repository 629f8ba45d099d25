#include "worker/exec/tool.h"

#include <algorithm>
#include <cerrno>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/duration_text.h"
#include "lib/core/handlers.h"
#include "lib/core/printable.h"
#include "lib/os/process.h"
#include "worker/exec/grant.h"
#include "worker/exec/tally.h"
#include "worker/process/variables.h"

namespace fanmill {
namespace {

constexpr int kFailedStartsMax = 3;
constexpr int kDoublingsMax = 6;  // of the pause between starts

// Debian's sh stays the parent of a single command, and turns its signals into exit codes.
std::string InPlaceOfShell(const std::string& script) {
  const std::string_view first = std::string_view(script).substr(0, script.find(' '));
  const bool is_one_program = script.find_first_of(";&|(\n") == std::string::npos &&
                              first.find('=') == first.npos && !first.empty() && first != "exec" &&
                              first != ".";
  return is_one_program ? "exec " + script : script;
}

std::string NameOfTool(const pb::Spec& spec) {
  if (spec.handler() != kToolHandler) return spec.handler();
  std::string name;
  for (const std::string& entry : spec.env()) {
    if (SetsVariable(entry, "FANMILL_TOOL_NAME")) name = entry.substr(entry.find('=') + 1);
  }
  return name.empty() ? absl::StrJoin(spec.argv(), " ") : name;
}

// A copy, so that the batch's own spec ends with the batch.
std::shared_ptr<const pb::Spec> SpecOfTool(const ToolOptions& options, const pb::Spec& batch) {
  auto spec = std::make_shared<pb::Spec>();
  if (batch.handler() == kToolHandler) {
    *spec = batch;
  } else {
    spec->add_argv(options.commands.at(batch.handler()));
    spec->set_shell(true);
  }
  if (spec->shell() && spec->argv_size() > 0) spec->set_argv(0, InPlaceOfShell(spec->argv(0)));
  return spec;
}

}  // namespace

Tool::Tool(const HandlerTools& tools, const RunTasks& work)
    : tools_(tools),
      batch_(work.spec->handler() == kToolHandler ? work.batch : 0),
      spec_(work.spec),
      name_(Printable(NameOfTool(*work.spec), kTypedBytesShown)),
      maker_(batch_, SpecOfTool(tools.tool, *work.spec), tools.environment, !tools.host.empty()),
      times_(tools.tool.times) {
  for (const std::string& entry : maker_.spec()->env()) {
    if (!entry.starts_with(kToolStartTimeoutEntry)) continue;
    times_.start = ParseDuration(entry.substr(entry.find('=') + 1)).value_or(times_.start);
  }
}

std::unique_ptr<ToolProcess> Tool::Start(Instant now, const RunTasks& work,
                                         const WatchDescriptor& watch) {
  const uint32_t slot = work.slot;
  const std::string mark = absl::StrCat("FANMILL_TOOL_PROCESS=", absl::Hex(RandomId()));
  const auto log = [this, slot](std::string_view line, bool is_own) {
    tools_.tool.log({name_, slot + 1, line, is_own});
  };
  auto process = std::make_unique<ToolProcess>(times_, log, mark);
  maker_.MoveTo(work.workplace.get());
  SpawnFailure failure = maker_.MakeTool(slot, mark);
  if (failure.error == 0) {
    failure = process->Start(now, WithGrant(maker_.command(), work, tools_.environment), watch);
  }
  lacks_files_ = failure.lacks_files;
  if (failure.error == 0) return process;
  const std::string what = "cannot start: " + failure.text;
  log(what, false);
  OnFailedStart(now, now, what);
  return nullptr;
}

void Tool::OnReady() {
  ++ready_;
  failures_ = 0;
  next_start_ = {};
}

void Tool::OnFailedStart(Instant now, Instant started, const std::string& what) {
  failure_ =
      Sentence(ready_ > 0 ? "runs in other slots (try fewer slots), but here it " + what : what);
  if (started < next_start_) return;  // slots that start together count once
  next_start_ = After(now, times_.first_retry * (1 << std::min(failures_++, kDoublingsMax)));
}

// A slot that refuses at once would take all tasks from the slots in which the tool runs.
bool Tool::IsGivenUp() const { return failures_ >= kFailedStartsMax && ready_ == 0; }

TaskOutcome Tool::Refusal(const TaskToRun& task) const {
  if (tools_.host.empty()) return NotStarted(task, failure_);
  return NotStarted(task, tools_.host + ": " + failure_, ENOEXEC, lacks_files_);
}

}  // namespace fanmill
