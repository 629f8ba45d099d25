#include "fleet/supervisor/supervisor.h"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <ctime>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/hosts/host_call.h"
#include "fleet/launch/start_free.h"
#include "fleet/record/cluster_settings.h"
#include "fleet/record/door_record.h"
#include "fleet/supervisor/supervisor_record.h"
#include "fleet/up_plan.h"
#include "lib/net/trace.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kWatchEvery = Millis(500);
constexpr Duration kWatchPerPart = Millis(1);  // this bounds the cost of many workers
constexpr Duration kWatchEveryInRepair = Millis(100);
constexpr Duration kRereadEvery = Seconds(2);
constexpr Duration kControllerPatience = Seconds(1);
// After this time, starts that still wait are repeated together with those of further hosts.
constexpr Duration kHostStartTurn = Seconds(10);
constexpr Duration kHostStartEndPatience = Seconds(2);
constexpr uint32_t kProbeFanout = 32;
constexpr char kProbeScript[] =
    "read -r up rest </proc/uptime; printf '\\n@fanmill %s\\n' \"${up%.*}\"\n";

fleet::HostRestarts::Probe ProbeOf(const fleet::RemoteAnswer& answer) {
  using Result = fleet::HostRestarts::Probe::Result;
  if (answer.lines.empty()) {
    // A site may block a machine whose logins fail every few seconds.
    return {answer.is_refused ? Result::kRefused : Result::kUnreached};
  }
  uint32_t uptime = 0;
  if (!absl::SimpleAtoi(answer.lines.front(), &uptime)) return {};
  return {Result::kReplied, Seconds(uptime)};
}

}  // namespace

Supervisor::Supervisor(std::string state, pid_t keeper)
    : state_(std::move(state)),
      keeper_(keeper),
      part_restarts_(fleet::RecordedLeft(state_)),
      host_restarts_(fleet::RecordedLeft(state_)),
      left_(fleet::RecordedLeft(state_)) {}

Supervisor::Supervisor(fleet::ClusterRecord& record)
    : state_(record.state()),
      keeper_(0),
      open_record_(&record),
      is_shutting_down_(true),
      read_due_(Now() + kWatchEvery) {}

Supervisor::~Supervisor() { StopHostStarts(); }

void Supervisor::Run() {
  std::vector<pollfd> nothing;  // unlike a sleep, this wait ends at a signal
  while (Look()) {
    const bool is_hurried = Now() < hurry_until_;
    AwaitEvents(nothing, (is_hurried ? kWatchEveryInRepair : kWatchEvery) +
                             kWatchPerPart * static_cast<int64_t>(parts_.size()));
  }
}

void Supervisor::KeepServers() {
  if (Now() < read_due_) return;
  ReadRecord();
  Repair(false);
  read_due_ = Now() + kWatchEvery;
}

// Returns false if the supervisor's work is over.
bool Supervisor::Look() {
  if (SignalSeen() != 0 || (getppid() != keeper_ && ReplaceKeeper())) return false;
  const bool is_due = Now() >= read_due_;
  if (is_due) {
    if (!IsOnRecord()) return false;
    ReadRecord();
    // `fanmill restart` starts this process first, and records the work for it later.
    is_replacing_ = is_replacing_ || fleet::RecordedOutdated(state_) != replacement_.outdated ||
                    fleet::FleetTicket(state_) != replacement_.ticket;
  }
  return Repair(is_due && (!hosts_.empty() || is_replacing_));
}

// Returns false if the cluster has shut down.
bool Supervisor::Repair(bool needs_members) {
  std::vector<fleet::PartRestarts::Process> parts;
  parts.reserve(parts_.size());
  for (const fleet::RecordedProcess& part : parts_) {
    parts.push_back({part.name, static_cast<uint64_t>(part.pid), part.Runs(), part.IsWorker()});
  }
  if (parts.front().runs) Listen();
  absl::StatusOr<pb::CommandReply> status;
  const Instant asked = Now();
  if (parts.front().runs && cluster_ != nullptr &&
      (part_restarts_.NeedsMembers(parts) || needs_members)) {
    status = cluster_->BriefStatus();
  }
  if (cluster_ != nullptr && cluster_->ShutdownHeard()) is_shutting_down_ = true;
  if (status.ok() && !is_shutting_down_) ReplaceWorkers(asked, *status->mutable_members());
  const fleet::Members* const members = status.ok() ? &status->members() : nullptr;
  std::vector<std::string> ended = part_restarts_.Next(Now(), parts, members);
  if (!ended.empty() && fleet::HasShutDown(state_)) {
    fleet::StopPart(parts_, fleet::kDoorPart);
    return false;
  }
  std::erase_if(ended, [&](const std::string& name) {
    return is_shutting_down_ && !fleet::IsNeededForShutdown(name, members);
  });
  if (!ended.empty()) RestartParts(ended, members);
  if (is_shutting_down_) {
    StopHostStarts();
    host_starts_.reset();
    return true;
  }
  if (cluster_ != nullptr) driver_restarts_.Look(state_);
  TakeProbes();
  if (members != nullptr) LookAtHosts(*members);
  WriteNews();
  return true;
}

void Supervisor::ReadRecord() {
  read_due_ = Now() + kRereadEvery;
  hosts_ = fleet::RecordedHosts(state_);
  parts_ = {{.name = "controller"}, {.name = "ventilator"}, {.name = "sink"}};
  const std::vector<std::string> drained = fleet::RecordedSettings(state_).drained;
  for (fleet::RecordedProcess& process : fleet::RecordedProcesses(state_)) {
    const auto server = std::ranges::find(parts_.begin(), parts_.begin() + 3, process.name,
                                          &fleet::RecordedProcess::name);
    if (server != parts_.begin() + 3) {
      *server = std::move(process);
    } else if (std::ranges::count(drained, process.name) == 0) {
      parts_.push_back(std::move(process));
    }
  }
  environments_.Learn(parts_);
}

bool Supervisor::IsOnRecord() const {
  const std::optional<fleet::RecordedProcess> recorded = fleet::RecordedSupervisor(state_);
  return recorded.has_value() && recorded->pid == keeper_;
}

// Returns nothing while a command of the user has the record open.
std::optional<fleet::ClusterRecord> Supervisor::TryRecord() const {
  if (!IsOnRecord()) return std::nullopt;  // Open would make a deleted directory again
  absl::StatusOr<fleet::ClusterRecord> record = fleet::ClusterRecord::Open(state_);
  if (!record.ok() || !IsOnRecord()) return std::nullopt;
  return *std::move(record);
}

// Returns true if a new keeper runs. It has a child of its own, so this process then ends.
bool Supervisor::ReplaceKeeper() const {
  const std::optional<fleet::ClusterRecord> record = TryRecord();
  return record.has_value() && fleet::StartSupervisor(*record).ok();
}

// A new controller may publish its signals at another port, so each one gets a new client.
void Supervisor::Listen() {
  if (cluster_ == nullptr || controller_.Line() != parts_.front().Line()) {
    controller_ = parts_.front();
    first_status_ = kNever;
    client::Options options = fleet::RecordedClient(state_);
    options.patience = kControllerPatience;
    options.interrupted = [this] { return SignalSeen() != 0 || !controller_.Runs(); };
    cluster_ =
        options.controller.empty() ? nullptr : client::Cluster::Connect(options).value_or(nullptr);
  }
  if (cluster_ != nullptr && !cluster_->Listen().ok()) cluster_.reset();
}

// It acts only with the record open, so no worker drains while `fanmill restart` is at work.
void Supervisor::ReplaceWorkers(Instant asked, fleet::Members& members) {
  first_status_ = std::min(first_status_, Now());
  replacement_ = {fleet::RecordedOutdated(state_), fleet::FleetTicket(state_)};
  std::set<std::string> returning;
  for (const fleet::Host& host : hosts_) returning.insert(host.name);
  for (const fleet::RecordedProcess& part : parts_) returning.insert(part.name);
  const fleet::Members drained = replacement_.ToDrain(members, returning, asked - first_status_);
  replacement_.HideDepartures(members);
  std::set<std::string> unused;
  if (!replacement_.ticket.empty()) unused = fleet::RetiredTickets(state_);
  is_replacing_ = !unused.empty();
  for (const pb::Member& member : members) {
    if (!member.gone()) unused.erase(member.ticket());
    is_replacing_ |= replacement_.Includes(member);
  }
  if ((drained.empty() && unused.empty()) || host_starts_.has_value())
    return;  // Open would end that child
  const std::optional<fleet::ClusterRecord> record = TryRecord();
  if (!record.has_value() || fleet::FleetTicket(state_) != replacement_.ticket) return;
  for (const pb::Member& worker : drained)
    spdlog::info("event=replacing name={}", Quoted(worker.name()));
  for (const std::string& name : unused) spdlog::info("event=revoking ticket={}", name);
  absl::Status status = fleet::RevokeTickets(*record, unused);
  if (!drained.empty()) status.Update(cluster_->Drain(drained, false).status());
  if (!status.ok()) Complain(status);  // The next look tries again.
  read_due_ = Now() + kWatchEvery;
}

void Supervisor::RestartParts(const std::vector<std::string>& names,
                              const fleet::Members* members) {
  read_due_ = Now();
  std::optional<fleet::ClusterRecord> opened = TryRecord();
  fleet::ClusterRecord* const record = opened.has_value() ? &*opened : open_record_;
  if (record == nullptr) return;
  const fleet::ClusterSettings settings = fleet::RecordedSettings(state_);
  const fleet::Plan plan = RecordedPlan(*record, settings);
  const std::vector<fleet::RecordedProcess> running = record->Running();
  std::vector<fleet::Part> parts;
  for (const std::string& name : names) {
    part_restarts_.OnAttempt(Now(), name);
    const bool is_needed = std::ranges::count(running, name, &fleet::RecordedProcess::name) == 0 &&
                           std::ranges::count(settings.drained, name) == 0;
    std::optional<fleet::Part> part = fleet::PartNamed(plan, name);
    if (!is_needed || !part.has_value()) continue;
    part->environment = environments_.ForSuccessorOf(name);
    parts.push_back(*std::move(part));
  }
  if (parts.empty() || plan.listen.empty()) return;
  std::vector<fleet::Restart> restarts;
  const fleet::WorkersByName workers(members);
  fleet::StartHooks hooks;
  hooks.log = [&record](const std::string& name) { return record->LogOf(name); };
  hooks.interrupted = [] { return SignalSeen() != 0; };
  hooks.on_started = [&](const fleet::RecordedProcess& process) {
    if (opened.has_value()) {
      spdlog::warn("event=restarted name={} process={}", process.name, process.pid);
    } else {
      Say(absl::StrCat("restarted the ", process.name, ", which had died; its log is ",
                       record->LogOf(process.name)));
    }
    restarts.push_back(
        {std::time(nullptr), process.name,
         replacement_.WhyRestarted(workers.Find(process.name), "its process had ended")});
    // On a full disk, a part without a line in the record is better than none.
    if (const absl::Status added = record->Add(process); !added.ok()) Complain(added);
    return absl::OkStatus();
  };
  absl::Status status = fleet::StartFree(parts, hooks);
  status.Update(fleet::RecordRestarts(*record, restarts));
  if (!status.ok()) Complain(status);
  hurry_until_ = Now() + kRereadEvery;
}

void Supervisor::LookAtHosts(const fleet::Members& members) {
  if (host_starts_.has_value() && host_restarts_.HasReached() &&
      Now() >= host_starts_began_ + kHostStartTurn) {
    StopHostStarts();
    host_restarts_.OnStartsInterrupted();
  }
  if (host_starts_.has_value() && !host_starts_->Running()) {
    host_starts_.reset();
    host_restarts_.OnStartsEnded(Now());
  }
  // A worker that was cut off returns by itself.
  const fleet::WorkersByName workers(&members);
  for (const auto& [name, reason] : fleet::ReadHostFailures(state_)) {
    const pb::Member* const worker = workers.Find(name);
    if (worker != nullptr && worker->ready() && !worker->gone()) failures_[name] = "";
  }
  std::vector<std::string> names;
  names.reserve(hosts_.size());
  for (const fleet::Host& host : hosts_) names.push_back(host.name);
  Probe(host_restarts_.Next(Now(), names, members));
  if (!host_starts_.has_value() && host_restarts_.HasReached()) StartReachedHosts();
}

void Supervisor::Probe(const std::vector<std::string>& names) {
  if (names.empty()) return;
  if (!probes_.has_value()) {
    fleet::SshOptions ssh = SshOf(state_, "");
    ssh.fanout = kProbeFanout;
    probes_.emplace(std::move(ssh));
  }
  for (const std::string& name : names) {
    fleet::RemoteCall call = fleet::CallOf("", *fleet::FindHost(hosts_, name), "");
    call.script = kProbeScript;
    probes_->Add(std::move(call));
  }
  TakeProbes();  // it also starts them
}

void Supervisor::TakeProbes() {
  if (!probes_.has_value()) return;
  while (const std::optional<fleet::RemoteAnswer> answer = probes_->Next(Duration{0})) {
    host_restarts_.OnProbe(Now(), answer->host, ProbeOf(*answer));
    if (answer->lines.empty()) {
      failures_[answer->host] = answer->error;
    } else {
      failures_.erase(answer->host);
      read_due_ = Now();
    }
  }
  if (probes_->Done()) probes_.reset();
}

// A child does this, because a start may take a minute.
void Supervisor::StartReachedHosts() {
  const std::vector<std::string> names = host_restarts_.TakeReached();
  spdlog::info("event=starting hosts={}", Quoted(absl::StrJoin(names, " ")));
  fleet::Part child = fleet::SupervisorOf(state_);
  child.argv.insert(child.argv.end(), names.begin(), names.end());
  absl::StatusOr<fleet::ChildProcess> started =
      fleet::ChildProcess::Start(child.argv, absl::StrCat(state_, "/log/", child.name, ".log"));
  if (!started.ok()) {
    Complain(started.status());
    return host_restarts_.OnStartsEnded(Now());
  }
  host_starts_ = *std::move(started);
  host_starts_began_ = Now();
}

// Unlike a kill, the signal lets the child end its logins.
void Supervisor::StopHostStarts() {
  if (!host_starts_.has_value()) return;
  host_starts_->Signal(SIGTERM);
  host_starts_->WaitUntilEnded(kHostStartEndPatience);
}

// For `fanmill status`, and for the next supervisor.
void Supervisor::WriteNews() {
  std::set<std::string> left = host_restarts_.left();
  left.insert(part_restarts_.left().begin(), part_restarts_.left().end());
  if (left != left_ && IsOnRecord() && fleet::RecordLeft(state_, left).ok()) left_ = left;
  if (failures_.empty() || host_starts_.has_value()) return;  // Open would end that child
  fleet::HostFailures recorded = fleet::ReadHostFailures(state_);
  std::erase_if(failures_,
                [&recorded](const auto& each) { return recorded[each.first] == each.second; });
  if (failures_.empty()) return;
  if (const std::optional<fleet::ClusterRecord> record = TryRecord(); record.has_value()) {
    (void)fleet::UpdateHostFailures(state_, failures_);
  }
  failures_.clear();  // the next look finds them again
}

}  // namespace fanmill::cli
