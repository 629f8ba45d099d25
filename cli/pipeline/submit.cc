// The verbs that start, await and cancel the driver of a pipeline.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <future>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "batch/options/remote.h"
#include "cli/pipeline/watcher.h"
#include "fleet/supervisor/drivers.h"
#include "lib/client/await.h"
#include "lib/client/batch_terms.h"
#include "lib/client/connection.h"
#include "lib/command/caller_variables.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"
#include "lib/net/address.h"
#include "lib/net/own_cluster.h"
#include "lib/os/process.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "lib/software/activation_files.h"
#include "lib/terminal/receipts.h"
#include "pipeline/costs/summary.h"
#include "pipeline/driver/driver.h"
#include "pipeline/driver/stage_advice.h"
#include "pipeline/file/keys.h"
#include "pipeline/graph/project.h"

namespace fanmill::pipeline {
namespace {

std::string CommandFor(const char* verb, const Request& request) {
  const bool is_default = request.shown == Request().shown;
  return absl::StrCat("fanmill pipeline ", verb,
                      is_default ? "" : " " + Printable(ShellQuote(request.shown), PATH_MAX));
}

// The same command continues a stopped run, so that its forced tasks do not run twice.
void ContinueStoppedRun(const RunFolder& folder, const std::string& text, rows::Order& order) {
  const absl::StatusOr<rows::Order> last = folder.ReadOrder();
  if (!last.ok() || !folder.Has("batches") || folder.Has("cancel") ||
      ReadWholeFile(folder.File("text")).value_or("") != text)
    return;
  if (!order.forced().empty() && !std::ranges::equal(order.forced(), last->forced())) return;
  if (order.halt().SerializeAsString() != last->halt().SerializeAsString() ||
      !std::ranges::equal(order.assignments(), last->assignments()) ||
      !std::ranges::equal(order.remotes(), last->remotes()))
    return;
  *order.mutable_forced() = last->forced();
  order.set_run(last->run());
  order.set_is_strict(last->is_strict());
  order.set_began_unix_us(last->began_unix_us());
}

void KeepMeasurements(const RunFolder& folder, rows::Summary& summary) {
  absl::StatusOr<rows::Summary> last = folder.ReadSummary();
  if (!last.ok()) return;
  AddAbsence(*last, DriverTime());
  *summary.mutable_silences() = last->silences();
  if (last->has_first()) *summary.mutable_first() = last->first();
}

// The driver may not find the task of a product, because a stage above it has to run first.
void NameByIds(const Definition& pipeline, const Selection& selection,
               google::protobuf::RepeatedPtrField<std::string>& names) {
  if (pipeline.is_plain() || selection.tasks.empty()) return;
  names.Clear();
  for (const uint32_t stage : selection.stages) *names.Add() = pipeline.stages[stage].name;
  for (const auto& [id, stage] : selection.tasks) *names.Add() = id;
}

// Returns true if all tasks are reusable. It leaves the large files to the driver.
bool HasNothingToDo(Project& project) {
  project.versions.ReadLargeFilesWith([](const std::string&) {});
  project.Preview(
      [](NodeId, const Decision& decision) { return decision.action == Decision::Action::kReuse; });
  return !project.graph.has_ready() && project.graph.failures().empty() && !project.NeedsRound();
}

// Does the work of a driver that sends no task.
absl::Status EndAtOnce(Project& project, const rows::Order& order, rows::Summary& summary) {
  if (absl::Status opened = project.record.log().Open(DEFFILEMODE); !opened.ok()) return opened;
  DeleteDeadDrafts(project.record);
  Sweeper(project, order.keeps_temporary()).Finish();
  project.copies.Share();
  summary.set_state(AddNotices(project, summary) ? rows::Summary::DONE : rows::Summary::FAILED);
  return project.record.Tidy();
}

// Checks the pipeline, and writes the files of its run. Returns its first summary, which is also
// the last one if it needs no driver. REQUIRES: the caller has the folder's lock.
absl::StatusOr<rows::Summary> PrepareRun(const Request& request) {
  const RunFolder& folder = request.folder;
  rows::Order order = request.order;
  const Stamp before = Stamp::Of(order.file());
  auto project = Project::Load(order, order.file(), request.shown);
  absl::Status status = project.ok() ? (*project)->graph.FirstFault() : project.status();
  const absl::StatusOr<FileDescriptor> lock = status.ok() ? LockProject(order.file()) : status;
  status = lock.status();
  const absl::StatusOr<std::string> text = status.ok() ? ReadWholeFile(order.file()) : status;
  if (!text.ok()) return text.status();
  if (Stamp::Of(order.file()) != before) return InputHasChanged(request.shown);
  auto reached = std::async(std::launch::async, Reach, request.state, order, std::nullopt);
  const bool is_done = !folder.Has("batches") && HasNothingToDo(**project);
  const auto cluster = reached.get();
  status = cluster.ok() ? (*cluster)->connection().RequireCurrentServers() : cluster.status();
  const bool has_remote = (*project)->record.folder().has_remote();
  std::set<std::string> notices;
  for (const Settings& settings : (*project)->pipeline.settings) {
    const std::string notice = PixiNotice(settings.spec, "the key 'env'");
    if (!notice.empty() && notices.insert(notice).second) cli::Say(notice);
    if (status.ok()) status = client::RequireTerms(**cluster, settings.spec, KeyPhrase);
  }
  if (status.ok() && has_remote) {
    status = is_done ? (*project)->record.folder().fault() : (*project)->CheckTargets();
    for (std::string& entry : cli::RemoteVariables()) order.add_remote_variables(std::move(entry));
  }
  // A driver may have been killed between its last summary and the deletion of its files.
  if (HasEnded(folder.ReadSummary().value_or(rows::Summary()))) folder.Remove("text");
  if (status.ok() && folder.Has("batches") && !folder.Has("text"))
    status = CancelLogged(**cluster, folder);
  if (!status.ok()) return status;
  if (!is_done) std::ranges::for_each(NoticesOfStages((*project)->graph, **cluster), cli::Say);
  unlink(FenceOf(order.file()).c_str());

  const std::set<std::string>& used = (*project)->pipeline.used_variables;
  order.mutable_variables()->Assign(used.begin(), used.end());
  const Wishes& wishes = (*project)->wishes;
  NameByIds((*project)->pipeline, wishes.forced, *order.mutable_forced());
  NameByIds((*project)->pipeline, wishes.until, *order.mutable_until());
  NameByIds((*project)->pipeline, wishes.accepted, *order.mutable_accepted());
  ContinueStoppedRun(folder, *text, order);
  order.set_inherits(true);
  rows::Summary summary = HeadOf(order);
  summary.clear_pid();
  if (order.run() != request.order.run()) KeepMeasurements(folder, summary);
  Costs costs(**project);
  if (!is_done) costs.Update();
  Summarise((*project)->graph, costs, DriverTime(), summary);
  for (const char* name : {"cancel", "log", "secrets"}) folder.Remove(name);
  if (is_done) {
    *summary.mutable_workers() =
        ReadyWorkers((*cluster)->BriefStatus().value_or(pb::CommandReply()));
    summary.set_slots(SlotsOf(summary.workers()));
    status =
        EndAtOnce(*project->release(), order, summary);  // Its destructor would only take time.
  }
  folder.KeepReport();
  if (status.ok()) status = ReplaceFile(folder.File("order"), order.SerializeAsString(), !is_done);
  if (status.ok()) status = folder.WriteSummary(summary);
  if (!status.ok()) return status;
  if (is_done) return summary;  // The project is gone.
  status = folder.Create("batches");
  if (status.ok()) status = ReplaceFile(folder.File("text"), *text);
  std::vector<std::string> variables = ProcessVariables();
  std::erase_if(variables, [&](const std::string& entry) {
    return IsRemoteSecret(entry) && (has_remote || cli::IsInRemoteEnv(entry)) &&
           !(*project)->pipeline.secrets.contains(std::string(VariableName(entry)));
  });
  if (status.ok()) status = folder.SaveVariables(variables);
  if (!status.ok()) return status;
  return summary;
}

int ConcludeWait(const Request& request, const absl::StatusOr<rows::Summary>& summary) {
  if (summary.ok()) return Conclude(*summary);
  if (absl::IsCancelled(summary.status()) || absl::IsAborted(summary.status())) {
    cli::Say(absl::StrCat(
        "stopped waiting; the pipeline continues. To wait again: ", CommandFor("wait", request),
        "; to stop it: ", CommandFor("cancel", request)));
  }
  return cli::Complain(summary.status());
}

// The driver has cancelled the batches. Returns the exit code.
int AwaitReceipts(const Request& request, const rows::Summary& summary) {
  const absl::StatusOr<rows::Order> order = request.folder.ReadOrder();
  const auto cluster =
      order.ok() ? Reach(request.state, *order, client::Options().patience) : order.status();
  if (!cluster.ok()) return cli::Complain(cluster.status());
  int code = cli::kExitOk;
  for (const rows::StageSummary& stage : summary.stages()) {
    for (const uint32_t batch : stage.batches()) {
      // After a return to an older state, the number may belong to another user's batch.
      const auto status = (*cluster)->StatusOf(batch);
      if (status.ok() && status->progress.stamp() != 0 && status->progress.group() != order->run())
        continue;
      const auto reply =
          client::CancelAndAwait(**cluster, batch, std::bind_front(cli::SayWaiting, batch));
      if (absl::IsUnavailable(reply.status()) || absl::IsUnimplemented(reply.status()))
        return cli::Complain(reply.status());
      if (!reply.ok()) continue;  // The batch had ended.
      const bool is_missing = cli::Receipts().ShowMissing(
                                  reply->members(), absl::StrCat("batch ", batch)) != cli::kExitOk;
      if (is_missing || !reply->done()) code = cli::kExitNoReceipt;
    }
  }
  return code;
}

}  // namespace

int Submit(const Request& request) {
  const RunFolder& folder = request.folder;
  if (const auto file = OpenPipeline(request.order.file(), request.shown); !file.ok())
    return cli::Complain(file.status());
  absl::StatusOr<FileDescriptor> lock = folder.Lock();
  const absl::StatusOr<rows::Summary> first = lock.ok() ? PrepareRun(request) : lock.status();
  if (first.ok() && HasEnded(*first)) return Conclude(*first);
  absl::Status status = first.status();
  Watcher watcher(request);
  if (status.ok() && request.wait) status = watcher.AddOutputs();
  if (status.ok()) status = fleet::StartDriver(request.state, folder.path(), lock->get());
  if (!status.ok()) return cli::Complain(status);
  lock = FileDescriptor();
  if (const auto address = ParseAddress(request.order.controller(), kControlPort);
      address.ok() && !IsLocal(*address)) {
    cli::Say("this machine (" + HostName() +
             ") sends the tasks and receives the products, so keep it on and connected until "
             "the pipeline has ended");
  }
  if (request.wait) return ConcludeWait(request, watcher.Await(false));
  // The next command may ask for the driver's pid.
  for (client::EverLonger pause;
       folder.HasDriver() && folder.ReadSummary().value_or(rows::Summary()).pid() == 0;)
    WaitFor(pause.Next());
  cli::Say(absl::StrCat("the pipeline is submitted; to follow it: ", CommandFor("wait", request)));
  return cli::kExitOk;
}

int Wait(const Request& request) {
  const absl::StatusOr<Duration> timeout = cli::DurationOption("--timeout", request.timeout);
  const absl::StatusOr<rows::Summary> summary =
      timeout.ok() ? PresentSummary(request) : timeout.status();
  if (!summary.ok()) return cli::Complain(summary.status());
  for (const rows::StageSummary& stage : summary->stages()) {
    if (!stage.obstacle().empty()) cli::SayWaiting(0, stage.name() + ": " + stage.obstacle());
  }
  return ConcludeWait(request, Watcher(request).Await(true, *timeout));
}

int Cancel(const Request& request) {
  absl::StatusOr<rows::Summary> summary = PresentSummary(request);
  if (summary.ok() && (!HasEnded(*summary) || request.folder.Has("text"))) {
    const absl::Status asked = request.folder.Create("cancel");
    summary = asked.ok() ? Watcher(request).Await(true) : asked;
  }
  if (!summary.ok()) return cli::Complain(summary.status());
  if (summary->state() == rows::Summary::DONE || summary->state() == rows::Summary::FAILED) {
    cli::Say("the pipeline has ended: there is nothing to cancel");
    return cli::kExitUnable;
  }
  if (!HasEnded(*summary) && !summary->is_local()) {
    ReplaceFile(FenceOf(request.order.file()), "").IgnoreError();  // The folder may be gone.
    cli::SayWaiting(0, summary->why_stopped());
    cli::Say(
        "the pipeline sends no more tasks, but the cluster has not confirmed the cancel. When it "
        "is back, repeat: " +
        CommandFor("cancel", request));
    return cli::kExitUnable;
  }
  const int code = summary->is_local() ? cli::kExitOk : AwaitReceipts(request, *summary);
  cli::Say(code == cli::kExitOk
               ? "the pipeline is cancelled: all its processes have stopped"
               : "the pipeline is cancelled, but some workers did not confirm that it has stopped");
  return code;
}

}  // namespace fanmill::pipeline
