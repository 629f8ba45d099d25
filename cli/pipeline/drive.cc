// The driver of a submitted pipeline, as a process. It has one way to recover: when the cluster has
// been silent or has changed, it executes itself again and adopts its own batches.
#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "batch/options/remote.h"
#include "batch/submit/own_link.h"
#include "cli/pipeline/verbs.h"
#include "fleet/launch/parts.h"
#include "fleet/outlast_outage.h"
#include "fleet/record/cluster_record.h"
#include "fleet/supervisor/drivers.h"
#include "lib/client/await.h"
#include "lib/client/connection.h"
#include "lib/client/own_variables.h"
#include "lib/command/caller_variables.h"
#include "lib/core/status_macros.h"
#include "lib/net/restored.h"
#include "lib/os/cleaner.h"
#include "lib/os/process.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "lib/software/members.h"
#include "lib/transfer/file_fault.h"
#include "pipeline/costs/forecast.h"
#include "pipeline/driver/cluster_site.h"
#include "pipeline/driver/driver.h"

namespace fanmill::pipeline {
namespace {

constexpr Duration kSilencePatience = Seconds(5);
constexpr Duration kAskSlotsEvery = Millis(500);
constexpr Duration kListenEvery = Millis(20);
constexpr Duration kRestartPause = Millis(200);
constexpr Duration kRepeatedRestartPause = Seconds(1);

// With a ticket or a foreign address, `fanmill up` would start a different cluster.
absl::Status ClusterIsDown(const rows::Order& order) {
  return absl::FailedPreconditionError(
      absl::StrCat("the cluster was shut down; ", order.controller().empty()
                                                      ? "start it with fanmill up"
                                                      : "its administrator has to start it again"));
}

bool IsDown(const std::string& state, const rows::Order& order) {
  return order.controller().empty() && fleet::HasShutDown(state);
}

absl::Status CheckFolder(const rows::Order& order) {
  const std::string folder(PartOf(order.file(), Placeholder::Part::kFolder));
  if (access(folder.c_str(), F_OK) == 0 || errno != ENOENT) return absl::OkStatus();
  return FileError(FileFault::kTarget,
                   absl::StrCat("the folder ", PathText(folder),
                                " is missing; restore it, or cancel the pipeline"));
}

// Counts the slots. A lost server is an error, because the batches would wait for it in silence.
absl::Status CheckMembers(client::Cluster& cluster, Site& site) {
  const Instant asked = Now();
  const absl::StatusOr<pb::CommandReply> reply = cluster.BriefStatus();
  site.silences.Add(pb::CONTROLLER, "", Now() - asked, DriverTime());
  if (!reply.ok())
    return absl::IsFailedPrecondition(reply.status()) ? absl::OkStatus() : reply.status();
  for (const pb::Member& member : reply->members()) {
    if (member.role() != pb::SINK && member.role() != pb::VENTILATOR) continue;
    site.silences.Add(member.role(), member.host(),
                      Bounded(static_cast<double>(member.silent_us())), DriverTime());
    if (member.gone()) {
      return absl::UnavailableError(absl::StrCat("no contact with the ",
                                                 member.role() == pb::SINK ? "sink" : "ventilator",
                                                 "; to find the cause: fanmill doctor"));
    }
  }
  site.OnWorkers(ReadyWorkers(*reply));
  return absl::OkStatus();
}

// Returns the reason why the driver has to stop.
absl::Status WatchCluster(client::Cluster& cluster, Site& site, const rows::Order& order) {
  const uint64_t id = cluster.connection().self().cluster;
  const std::string host = HostName();
  for (Instant ask_at = Now() + kAskSlotsEvery; !cluster.ShutdownHeard();) {
    const Duration before = DriverTime();
    WaitFor(kListenEvery);
    site.silences.Add(pb::CLIENT, host, DriverTime() - before, DriverTime());
    if (Now() < ask_at) continue;
    ask_at = Now() + kAskSlotsEvery;
    absl::Status replied = CheckMembers(cluster, site);
    if (absl::IsCancelled(replied) || cluster.ShutdownHeard()) break;
    if (!replied.ok()) return replied;
    if (cluster.connection().self().cluster != id)
      return absl::UnavailableError("the cluster was replaced");
    if (absl::Status exists = CheckFolder(order); !exists.ok()) return exists;
  }
  return ClusterIsDown(order);
}

// A driver may start with the new program before fanmill restart has replaced the servers. It then
// waits for them, as in an outage. R153
absl::StatusOr<std::unique_ptr<client::Cluster>> ReachCurrentServers(const std::string& state,
                                                                     const rows::Order& order) {
  auto cluster = Reach(state, order, kSilencePatience);
  if (!cluster.ok()) return cluster;
  const absl::Status current = (*cluster)->connection().RequireCurrentServers();
  if (current.ok()) return cluster;
  return absl::IsCancelled(current) ? ClusterIsDown(order)
                                    : absl::UnavailableError(current.message());
}

class DriverProcess {
 public:
  DriverProcess(const std::string& state, const RunFolder& folder, rows::Order order,
                Words variables)
      : state_(state),
        folder_(folder),
        order_(std::move(order)),
        summary_(folder.ReadSummary().value_or(rows::Summary())),
        variables_(std::move(variables)) {}

  [[noreturn]] void Run() {
    if (!folder_.Has("text") || HasEnded(summary_)) {  // Only its batches are left of the run.
      folder_.Remove("secrets");
      const auto cluster = Reach(state_, order_, kSilencePatience);
      _exit(cluster.ok() && CancelLogged(**cluster, folder_).ok() ? cli::kExitOk
                                                                  : cli::kExitUnable);
    }
    const std::string last_reason = summary_.why_stopped();
    AddAbsence(summary_, DriverTime());
    Publish(rows::Summary::RUNNING, "");
    const absl::Status why = DriveOnce(!last_reason.empty());
    if (folder_.Has("cancel")) folder_.Remove("secrets");
    const std::string reason(why.message());
    if (absl::IsUnavailable(why) && !folder_.Has("cancel") && folder_.Has("batches")) {
      if (reason != last_reason) cli::Say(reason + " (the pipeline waits)");
      Publish(rows::Summary::RUNNING, reason);
      WaitFor(reason == last_reason ? kRepeatedRestartPause : kRestartPause);
      const Words words = fleet::DriverWords(state_, folder_.path());
      execv(words[0].c_str(), Pointers(words).data());
    }
    if (!why.ok() && why != ClusterIsDown(order_) && cluster_.ok() && folder_.Has("batches"))
      CloseBatches();
    if (Publish(why.ok() ? summary_.state() : rows::Summary::STOPPED, reason) && why.ok()) {
      // After an earlier kill, the next driver needs these files.
      for (const char* name : {"secrets", "batches", "text"}) folder_.Remove(name);
    }
    _exit(why.ok() ? cli::kExitOk : cli::kExitUnable);
  }

 private:
  absl::Status DriveOnce(bool was_waiting) {
    const Instant asked = Now();
    cluster_ = ReachCurrentServers(state_, order_);
    if (was_waiting || !cluster_.ok())
      AddSilence(pb::CONTROLLER, "", Now() - asked + kRepeatedRestartPause, DriverTime(), summary_);
    if (!cluster_.ok()) return cluster_.status();
    client::Cluster& cluster = **cluster_;
    ClusterSite& site = *new ClusterSite(cluster.connection().options(), folder_);
    site.OnWorkers(summary_.workers());
    site.slots = summary_.slots();
    site.silences.Restore(summary_);
    absl::Status checked = CheckMembers(cluster, site);
    site.silences.Describe(summary_);
    if (!checked.ok()) return checked;
    if (absl::Status loaded = Load(); !loaded.ok()) {
      summary_.set_state(rows::Summary::CANCELLED);
      return folder_.Has("cancel") ? CancelLogged(cluster, folder_) : loaded;
    }
    if (order_.inherits()) site.variables = VariablesOfTasks(cluster);
    absl::StatusOr<std::deque<rows::BatchRow>> batches = site.log().Open(cluster);
    if (!batches.ok()) return batches.status();
    rows::Summary head = HeadOf(order_);
    *head.mutable_set_aside() = summary_.set_aside();
    head.set_set_aside_count(summary_.set_aside_count());
    if (summary_.has_first()) *head.mutable_first() = summary_.first();
    if (!cli::IsBesideSink(cluster)) *head.mutable_own_link() = summary_.own_link();
    Driver& driver = *new Driver(**project_, site, folder_, order_, head);
    for (; !batches->empty(); batches->pop_front()) driver.Adopt(std::move(batches->front()));
    std::thread([&] { driver.Stop(WatchCluster(cluster, site, order_)); }).detach();
    summary_ = driver.Run();
    return driver.why_stopped();
  }

  // This process has further variables, which only lead it to the stores.
  Words VariablesOfTasks(client::Cluster& cluster) const {
    pb::Spec spec;
    spec.set_cwd((*project_)->pipeline.folder);
    spec.mutable_files()->add_common_paths(".");
    const std::string text = ReadStart(folder_.File("text"));
    return client::VariablesToSend(cluster, spec, text, variables_);
  }

  // A stopped run may never resume, so its batches must be able to end without a driver.
  void CloseBatches() const {
    const auto cluster = Reach(state_, order_, kSilencePatience);
    const auto batches =
        cluster.ok() ? BatchLog(folder_.File("batches")).Open(**cluster) : cluster.status();
    if (!batches.ok()) return;
    for (const rows::BatchRow& row : *batches) {
      if (row.is_over()) continue;
      const absl::Status closed = folder_.Has("cancel")
                                      ? client::CancelNew(**cluster, row.batch())
                                      : SealAsItIs(**cluster, row.batch()).status();
      if (absl::IsUnavailable(closed)) return;
    }
  }

  absl::Status Load() {
    if (absl::Status exists = CheckFolder(order_); !exists.ok()) return exists;
    lock_ = LockProject(order_.file());
    if (!lock_.ok()) return lock_.status();
    project_ = Project::Load(order_, folder_.File("text"),
                             PartOf(order_.file(), Placeholder::Part::kLast));
    // This process may have inherited other values.
    if (project_.ok() && variables_.empty() &&
        (order_.inherits() || !(*project_)->pipeline.secrets.empty()))
      return absl::DataLossError(
          "the file with the variables of this run is lost; submit the pipeline again");
    return project_.ok() ? (*project_)->record.log().Open(DEFFILEMODE) : project_.status();
  }

  bool Publish(rows::Summary::State state, const std::string& why) {
    summary_.clear_asked();
    summary_.MergeFrom(HeadOf(order_));
    summary_.set_state(state);
    summary_.set_why_stopped(why);
    if (state != rows::Summary::RUNNING) summary_.clear_pid();
    for (rows::StageSummary& stage : *summary_.mutable_stages()) {
      if (stage.sent() > 0 && !why.empty())
        stage.set_obstacle(state == rows::Summary::RUNNING ? "the cluster does not answer" : "");
    }
    const absl::Status written = folder_.WriteSummary(summary_);
    if (!written.ok()) cli::Complain(written);
    return written.ok();
  }

  const std::string& state_;
  const RunFolder& folder_;
  const rows::Order order_;
  rows::Summary summary_;
  const Words variables_;  // of the submitter
  absl::StatusOr<std::unique_ptr<client::Cluster>> cluster_;
  absl::StatusOr<FileDescriptor> lock_;
  absl::StatusOr<std::unique_ptr<Project>> project_;
};

// The supervisor or a later command may have started the driver. No file has the keys of a store.
void UnsetVariablesOfStarter() {
  for (const std::string& entry : ProcessVariables()) {
    if (!IsRemoteSecret(entry)) unsetenv(std::string(VariableName(entry)).c_str());
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<client::Cluster>> Reach(const std::string& state,
                                                       const rows::Order& order,
                                                       std::optional<Duration> patience) {
  if (order.controller().empty() && IsRestored(state)) return RestoredError(state);
  client::Options options =
      order.controller().empty() ? fleet::RecordedClient(state) : client::Options();
  if (!order.controller().empty()) options.controller = order.controller();
  if (!order.key_file().empty()) options.key_file = order.key_file();
  options.insecure_network = order.insecure_network();
  options.patience = patience.value_or(options.patience);
  options.interrupted = [state, order] { return IsDown(state, order); };
  if (IsDown(state, order)) return ClusterIsDown(order);
  auto cluster = client::Cluster::Connect(options);
  if (!cluster.ok()) return cluster;
  if (!patience.has_value()) cli::OutlastOutages(**cluster);
  absl::Status status = (*cluster)->Listen();
  if (status.ok()) status = (*cluster)->ConnectServers();
  if (absl::IsCancelled(status) || (*cluster)->ShutdownHeard()) return ClusterIsDown(order);
  if (!status.ok()) return status;
  return cluster;
}

Fleet ReadyWorkers(const pb::CommandReply& status) {
  Fleet ready;
  for (const pb::Member& member : status.members()) {
    if (client::IsReadyWorker(member)) AddWorker(member.slots(), member.offer(), ready);
  }
  return ready;
}

absl::Status CancelLogged(client::Cluster& cluster, const RunFolder& folder) {
  // The following steps take a refusal for the end of a batch.
  RETURN_IF_ERROR(cluster.connection().RequireCurrentServers());
  const auto batches = BatchLog(folder.File("batches")).Open(cluster);
  if (!batches.ok()) return batches.status();
  for (const rows::BatchRow& row : *batches) {
    absl::Status cancelled =
        row.is_over() ? absl::OkStatus() : client::CancelNew(cluster, row.batch());
    if (absl::IsUnavailable(cancelled) || absl::IsCancelled(cancelled)) return cancelled;
  }
  for (const rows::BatchRow& row : *batches) {
    if (!row.is_over())
      client::CancelAndAwait(cluster, row.batch(), std::bind_front(cli::SayWaiting, row.batch()))
          .IgnoreError();
  }
  folder.Remove("batches");
  return absl::OkStatus();
}

int Drive(const std::string& state, const RunFolder& folder) {
  const absl::StatusOr<rows::Order> order = folder.ReadOrder();
  if (!order.ok() || Stamp::Of(STDIN_FILENO) != Stamp::Of(folder.File("lock")) || chdir("/") != 0) {
    cli::Say("only fanmill pipeline submit starts this command");
    return cli::kExitUsage;
  }
  if (!folder.Has("batches")) return cli::kExitOk;
  KeepFolder(folder.path());
  std::signal(SIGHUP, SIG_IGN);
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);
  const Words variables = folder.ReadVariables();
  if (order->inherits() && !variables.empty()) UnsetVariablesOfStarter();
  std::ranges::for_each(variables, SetOwnVariable);
  setenv("FANMILL_STATE", state.c_str(), 1);
  for (const std::string& entry : order->remote_variables()) SetOwnVariable(entry);
  cli::OwnRemoteSettings() = {.state = state, .is_patient = true, .gives_up = [&] {
                                return folder.Has("cancel") || IsDown(state, *order);
                              }};
  umask(order->umask());
  RaiseFileLimit();
  ShareOneHeap();
  DriverProcess(state, folder, *order, variables).Run();
}

}  // namespace fanmill::pipeline
