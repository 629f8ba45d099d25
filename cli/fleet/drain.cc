// fanmill drain: single workers leave, and the cluster goes on without them.
#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "fleet/record/cluster_record.h"
#include "fleet/up_plan.h"
#include "lib/client/await.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/receipts.h"

namespace fanmill::cli {
namespace {

constexpr size_t kHandlerBytesShown = 60;
constexpr size_t kReasonBytesShown = 400;
constexpr Duration kRecordPatience = Seconds(60);
constexpr Duration kDrainRecordRetry = Millis(20);

using client::Members;

// The workers that the user means by `name`: a number comes before a name, a name before a host,
// and workers that are there before those that have gone.
Members WorkersCalled(const Members& members, const std::string& name) {
  const std::vector<std::function<bool(const pb::Member&)>> readings = {
      [&](const pb::Member& worker) { return absl::StrCat(worker.number()) == name; },
      [&](const pb::Member& worker) { return worker.name() == name; },
      [&](const pb::Member& worker) { return worker.host() == name; },
  };
  for (const bool gone : {false, true}) {
    for (const auto& is_called : readings) {
      Members found;
      for (const pb::Member& member : members) {
        if (member.role() != pb::WORKER || member.gone() != gone) continue;
        if (is_called(member)) *found.Add() = member;
      }
      if (!found.empty()) return found;
    }
  }
  return {};
}

// `unknown` receives the names that match no worker.
Members AllWorkersCalled(const Members& members, const std::vector<std::string>& names,
                         std::vector<std::string>& unknown) {
  Members all;
  for (const std::string& name : names) {
    const Members workers = WorkersCalled(members, name);
    if (workers.empty()) unknown.push_back(name);
    all.MergeFrom(workers);
  }
  return all;
}

// Returns the called workers that the controller no longer lists, for example after a restore.
Members LostWorkers(const Members& called, const Members& listed) {
  constexpr int kGoneListedMax = 1024;  // Above this, it also forgets workers that have just left.
  Members lost;
  if (called.size() > kGoneListedMax) {
    if (listed.size() < called.size())
      Say("the controller no longer lists all these workers; drain any that fanmill status shows");
    return lost;
  }
  for (pb::Member worker : called) {
    if (std::ranges::count(listed, worker.incarnation(), &pb::Member::incarnation) > 0) continue;
    worker.clear_silent_us();
    *lost.Add() = std::move(worker);
  }
  return lost;
}

void ShowStranded(const pb::CommandReply& reply) {
  if (reply.batches().empty()) return;
  const pb::BatchProgress& first = reply.batches(0);
  const int more = reply.batches_size() - 1;
  Say(absl::StrCat("batch ", first.batch(), more == 0 ? "" : absl::StrCat(" and ", more, " more"),
                   " will wait: no other ready worker has the handler '",
                   Printable(first.handler(), kHandlerBytesShown), "'. Start one to continue"));
}

// Returns the record of `fanmill up`, or nothing if `controller` belongs to another cluster.
absl::StatusOr<std::optional<fleet::ClusterRecord>> RecordOf(const std::string& controller) {
  const std::string state = OwnState();
  if (!fleet::IsRecordedController(state, controller)) return std::nullopt;
  const Instant deadline = Now() + kRecordPatience;
  const auto wait = [deadline] {
    WaitFor(kDrainRecordRetry);
    return SignalSeen() == 0 && Now() < deadline;
  };
  // A drain on another login node must be on record too.
  absl::StatusOr<fleet::ClusterRecord> record =
      fleet::ClusterRecord::Open(state, wait, fleet::ClusterRecord::Machine::kAny);
  if (!record.ok()) return record.status();
  return *std::move(record);
}

// A cluster for this machine alone keeps its number of workers, for the next `fanmill up`.
absl::Status StrikeOffWorkersHere(const fleet::ClusterRecord& record, const Members& workers) {
  fleet::Request request = RememberedRequest(record.state());
  fleet::ClusterSettings& settings = request.settings;
  const size_t before = settings.drained.size();
  for (const pb::Member& worker : workers) {
    const bool is_here = std::ranges::any_of(record.processes(), [&worker](const auto& process) {
      return process.IsWorker() && process.name == worker.name();
    });
    if (!is_here || std::ranges::count(settings.drained, worker.name()) > 0) continue;
    settings.drained.push_back(worker.name());
    if (request.IsRemote() && settings.workers > 0u) --*settings.workers;
  }
  return settings.drained.size() == before ? absl::OkStatus() : RecordSettings(record, settings);
}

// The record forgets the host's settings, so the user gets them.
absl::Status StrikeOffHost(fleet::ClusterRecord& record, const std::string& name) {
  const fleet::Host* const host = fleet::FindHost(record.hosts(), name);
  if (host == nullptr) return absl::OkStatus();
  if (const std::string line = host->Line(); line != name)
    Say(absl::StrCat("to bring ", name, " back with its settings: fanmill add ", ShellQuote(line)));
  return record.DropHost(name);
}

// Otherwise, the supervisor or `fanmill up` would start these workers again.
absl::Status StrikeOff(const std::string& controller, const Members& workers) {
  auto opened = RecordOf(controller);
  if (!opened.ok()) return opened.status();
  std::optional<fleet::ClusterRecord>& record = *opened;
  if (!record.has_value()) return absl::OkStatus();
  absl::Status recorded = StrikeOffWorkersHere(*record, workers);
  for (const pb::Member& worker : workers) recorded.Update(StrikeOffHost(*record, worker.name()));
  return recorded;
}

// For hosts that are off or misspelled. Changes nothing if a name is not a host of the cluster.
absl::Status StrikeOffHostsWithoutWorker(const std::string& controller,
                                         const std::vector<std::string>& names) {
  if (names.empty()) return absl::OkStatus();
  auto opened = RecordOf(controller);
  if (!opened.ok()) return opened.status();
  std::optional<fleet::ClusterRecord>& record = *opened;
  const auto no_worker = [](const std::string& name) {
    return absl::NotFoundError(absl::StrCat("there is no worker '",
                                            Printable(name, kTypedBytesShown),
                                            "'; to see all workers: fanmill status"));
  };
  if (!record.has_value()) return no_worker(names.front());
  for (const std::string& name : names) {
    if (fleet::FindHost(record->hosts(), name) == nullptr) return no_worker(name);
  }
  for (const std::string& name : names) {
    if (absl::Status dropped = StrikeOffHost(*record, name); !dropped.ok()) return dropped;
    Say(absl::StrCat(name, " has no worker in the cluster; fanmill up no longer starts one there"));
  }
  return absl::OkStatus();
}

int Drain(const ClusterOptions& options, const std::vector<std::string>& names, bool now) {
  WatchSignals();
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const absl::StatusOr<pb::CommandReply> status = (*cluster)->Status();
  if (!status.ok()) return Complain(status.status());
  std::vector<std::string> unknown;
  const Members called = AllWorkersCalled(status->members(), names, unknown);
  const absl::Status known = StrikeOffHostsWithoutWorker(options.controller, unknown);
  if (!known.ok()) return Complain(known);
  if (called.empty()) return kExitOk;
  Receipts receipts(now ? "" : "fanmill drain --now " + ShellQuote(names));
  bool is_first = true;
  client::EverLonger pause;
  while (SignalSeen() == 0) {
    const absl::StatusOr<pb::CommandReply> reply = (*cluster)->Drain(called, now);
    if (absl::IsCancelled(reply.status())) break;
    if (!reply.ok()) return Complain(reply.status());
    if (std::exchange(is_first, false)) {
      ShowStranded(*reply);
      const absl::Status struck_off = StrikeOff(options.controller, called);
      if (!struck_off.ok()) {
        Say(absl::StrCat("these workers may start again, because the drain is not on record: ",
                         Printable(std::string(struck_off.message()), kReasonBytesShown)));
      }
    }
    const Members& workers = reply->members();
    receipts.Show(workers, "");
    if (reply->done()) {
      const int code = receipts.ShowMissing(workers, "it", "; if it returns, it leaves");
      return std::max(code, receipts.ShowMissing(LostWorkers(called, workers), "it",
                                                 "; the controller no longer knows it, so drain it "
                                                 "again if fanmill status shows it"));
    }
    WaitFor(pause.Next());
  }
  if (!is_first) Say("the workers still leave, without this command");
  return kExitSignalBase + SignalSeen();
}

}  // namespace

void AddDrain(CommandSpec& app, CommandLine& line) {
  struct Options {
    std::vector<std::string> names;
    bool now = false;
  };
  auto options = std::make_shared<Options>();
  CommandSpec* drain = app.AddSubcommand(
      "drain",
      "Take workers out of the cluster.\n\n"
      "The workers take no more tasks, finish their running tasks, and exit. The command returns "
      "when they have confirmed that they have stopped. Fanmill no longer starts a worker on a "
      "host that you name here, even if that host has no worker now.");
  drain
      ->AddOption("NAME", options->names,
                  "workers: the number, name or host of each, as status shows them; a host stands "
                  "for all its workers")
      ->Check(NotEmpty)
      ->Required()
      ->ValueName("");
  drain->option_group = kExecutionOptions;
  drain->AddFlag("--now", options->now,
                 "also stop the running tasks; they run again on other workers");
  drain->footer =
      "  fanmill drain node3\n"
      "  fanmill drain 4 5 --now\n\n"
      "Exit codes: 0 the workers have stopped, 2 wrong usage or no such worker, 5 Fanmill itself "
      "failed, 6 a worker did not confirm, 128+N ended by signal N.";
  drain->run = [&line, options] { return Drain(line.cluster, options->names, options->now); };
}

}  // namespace fanmill::cli
