#include "worker/exec/executor.h"

#include <unistd.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_join.h"
#include "lib/core/check.h"
#include "lib/core/handlers.h"
#include "lib/core/printable.h"
#include "lib/os/clock.h"
#include "worker/exec/exec.h"
#include "worker/exec/grant.h"
#include "worker/exec/noop.h"
#include "worker/exec/sleep.h"
#include "worker/exec/tally.h"
#include "worker/process/spawn.h"

namespace fanmill {
namespace {

constexpr size_t kNameBytesShown = 60;

// Returns the name of the Handler that runs the tasks.
std::string RunnerOf(const std::string& handler) { return IsTool(handler) ? "exec" : handler; }

// A further handler is a class, and a line here and in kOwnHandlers.
std::unique_ptr<Handler> MakeHandler(const std::string& name, const HandlerTools& tools) {
  if (name == "exec") return std::make_unique<ExecHandler>(tools);
  if (name == "sleep") return std::make_unique<SleepHandler>(tools);
  if (name == "noop") return std::make_unique<NoopHandler>(tools);
  return nullptr;
}

std::unique_ptr<LinePrinter> MakeLinePrinter(const TaskOutput& output) {
  if (output.mode != TaskOutput::Mode::kLines) return nullptr;
  return std::make_unique<LinePrinter>(output.out_fd, output.err_fd, output.on_lost);
}

}  // namespace

std::vector<std::string> OwnEnvironment() {
  std::vector<std::string> entries;
  for (char** entry = environ; *entry != nullptr; ++entry) entries.push_back(*entry);
  return entries;
}

uint32_t FilesOfOneTask(const ExecutorOptions& options) {
  if (std::ranges::find(options.handlers, "exec", RunnerOf) == options.handlers.end()) return 0;
  return options.output.mode == TaskOutput::Mode::kInherited ? 1 : 5;
}

Executor::Executor(const ExecutorOptions& options, SlotTable& table)
    : spills_(answers_),
      lines_(MakeLinePrinter(options.output)),
      load_(table, answers_),
      tools_{options, answers_, spills_, table, lines_.get(), load_},
      offered_(options.handlers.begin(), options.handlers.end()) {
  FANMILL_CHECK(!options.handlers.empty(), "an executor without a handler");
  for (const std::string& name : options.handlers) {
    FANMILL_CHECK(!IsWorkersTool(name) || options.tool.commands.contains(name),
                  "there is no such handler");
    std::unique_ptr<Handler>& handler = handlers_[RunnerOf(name)];
    if (handler == nullptr) handler = MakeHandler(RunnerOf(name), tools_);
  }
  if (options.measures_load && handlers_.contains("exec")) load_.Start();
}

void Executor::AwaitLines() {
  if (lines_ != nullptr) lines_->AwaitPrinted();
}

void Executor::AbandonLines() {
  if (lines_ != nullptr) lines_->Abandon();
}

std::vector<RunningAttempt> Executor::Inspect(InspectAttempts order) {
  const auto exec = handlers_.find("exec");
  if (exec == handlers_.end()) return {};
  order.answer = std::make_shared<std::promise<std::vector<RunningAttempt>>>();
  std::future<std::vector<RunningAttempt>> answer = order.answer->get_future();
  static_cast<ExecHandler&>(*exec->second).Inspect(std::move(order));
  return answer.get();
}

bool Executor::Deliver(Message message) {
  bool answered = false;
  std::visit(Overloaded{
                 [&](RunTasks& work) { answered = OnRun(std::move(work)); },
                 [this](StopTasks& stop) { OnStop(stop); },
                 [this](StopAttempt& stop) {
                   for (auto& [name, handler] : handlers_) handler->StopOne(stop);
                 },
                 [this](StartPart& start) {
                   for (auto& [name, handler] : handlers_) handler->Start(start);
                 },
                 [this](ClearSlot& clear) {
                   for (auto& [name, handler] : handlers_) handler->Clear(clear);
                 },
                 [this](PeekOutput& peek) { OnPeek(peek); },
                 [this](DrainSlots&) {
                   for (auto& [name, handler] : handlers_) handler->Drain();
                 },
                 [this](ReadOutput& read) { spills_.Read(read); },
                 [this](OutputDone& done) { spills_.Done(done); },
                 [](auto&) { FANMILL_CHECK(false, "no message for the executor"); },
             },
             message);
  return answered;
}

bool Executor::OnRun(RunTasks work) {
  FANMILL_CHECK(!work.tasks.empty(), "a slot was given no task");
  FANMILL_CHECK(work.slot < tools_.table.slots(), "a slot that does not exist was given tasks");
  const std::string& name = work.spec->handler();
  if (!offered_.contains(name)) {
    Refuse(work, "this worker has no handler \"" + Printable(name, kNameBytesShown) +
                     "\"; it offers " + absl::StrJoin(offered_, ", ") +
                     "; see --handler of fanmill-worker");
    return false;
  }
  if (IsWorkersTool(name) && HasMemoryOrItems(work.grant)) {  // R165
    Refuse(work, "tool '" + name +
                     "' belongs to the worker, so it cannot have --need or --memory; let the "
                     "batch bring its own tool with --tool");
    return false;
  }
  return handlers_.at(RunnerOf(name))->Run(std::move(work));
}

void Executor::OnStop(const StopTasks& stop) {
  stopping_[stop.batch].answers += handlers_.size();
  for (auto& [name, handler] : handlers_) handler->Stop(stop);
}

void Executor::OnPeek(const PeekOutput& peek) {
  for (auto& [name, handler] : handlers_) {
    if (handler->Peek(peek)) return;
  }
  OutputPeeked peeked;
  peeked.reply.set_request(peek.request.request());
  answers_.Put(std::move(peeked));
}

// Whether that was the last of the handlers' answers: then it becomes that of all.
bool Executor::AllStopped(TasksStopped& stopped) {
  const auto found = stopping_.find(stopped.batch);
  Stopping& stopping = found->second;
  stopping.left = std::max(stopping.left, stopped.left);
  if (--stopping.answers > 0) return false;
  stopped.left = stopping.left;
  stopping_.erase(found);
  return true;
}

void Executor::Refuse(const RunTasks& work, const std::string& reason) {
  const Instant now = Now();
  Tally tally(answers_, work.slot, now);
  for (const TaskToRun& task : work.tasks) tally.Add(NotStarted(task, reason), now);
  tally.Tell(true);
}

void Executor::Collect(std::vector<Message>& messages) {
  std::vector<Message> taken = answers_.Take();
  if (SpawningStopped()) return;  // what became of these tasks is this worker's end, not their own
  for (Message& message : taken) {
    auto* stopped = std::get_if<TasksStopped>(&message);
    if (stopped == nullptr || AllStopped(*stopped)) messages.push_back(std::move(message));
  }
}

}  // namespace fanmill
