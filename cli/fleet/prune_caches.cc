#include "cli/fleet/prune_caches.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/hosts/host_call.h"
#include "fleet/record/cluster_settings.h"
#include "lib/client/connection.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"
#include "lib/core/status_macros.h"
#include "lib/net/knock.h"
#include "lib/net/own_cluster.h"
#include "lib/net/restored.h"
#include "lib/os/clock.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/software/pack_cache.h"
#include "lib/terminal/stdout.h"
#include "proto/health.pb.h"

namespace fanmill::cli {
namespace {

constexpr Duration kAskAboutCachesEvery = Millis(100);
constexpr Duration kSlowPruning = Seconds(5);
constexpr size_t kCacheTextBytesMax = 1000;
constexpr char kNoWorkersToAsk[] =
    "no cluster is running, so this command covers only this machine and the ssh hosts";

// Reads the output of `fanmill-worker --prune`, or of a setup that has failed before it.
pb::PrunedCache ParsePruned(const std::string& output) {
  const std::pair<std::string, std::string> parts = absl::StrSplit(output, "@pruned ");
  const std::string digits = parts.second.substr(0, parts.second.find('\n'));
  pb::PrunedCache cache;
  if (digits.empty() || !cache.ParseFromString(absl::HexStringToBytes(digits)))
    cache.set_error("the worker program has failed: " + fleet::CauseInLog(output));
  return cache;
}

std::vector<std::string> PruneCommand(const std::string& program,
                                      const fleet::WorkerSettings& settings) {
  return fleet::WithSettings({program, "--prune"}, settings);
}

bool IsStillPruning(const pb::Member& member) {
  return member.role() == pb::WORKER && !member.gone() && member.reports_health() &&
         member.health_age_us() == 0;
}

// Returns the last reply, in which some workers may not have answered.
absl::StatusOr<pb::CommandReply> AskWorkersToPrune(client::Cluster& cluster, Duration patience) {
  pb::Command command;
  command.set_verb(pb::Command::STATUS);
  command.set_brief(true);
  command.set_doctor(RandomId());
  command.set_prunes_caches(true);
  const Instant began = Now();
  for (bool is_announced = false;; WaitFor(kAskAboutCachesEvery)) {
    absl::StatusOr<pb::CommandReply> reply = cluster.connection().Command(command);
    if (!reply.ok() || Now() - began >= patience) return reply;
    const auto& members = reply->members();
    const auto slow = std::find_if(members.begin(), members.end(), IsStillPruning);
    if (slow == members.end()) return reply;
    if (Now() - began >= kSlowPruning && !std::exchange(is_announced, true))
      Say("waiting for the worker " + Printable(slow->name(), kTypedBytesShown));
  }
}

class CachePruning {
 public:
  CachePruning(const ClusterOptions& options, Duration patience)
      : options_(options), patience_(patience) {}

  int Run();

 private:
  struct Sizes {
    uint64_t before = 0;
    uint64_t after = UINT64_MAX;
  };

  void PruneHere(const fleet::WorkerSettings& settings);
  absl::Status PruneWorkers();
  void OnWorker(const pb::Member& worker);
  absl::Status PruneHosts();
  void OnPrograms(const std::string& host, const std::string& answer);
  void OnCache(const std::string& host, const pb::PrunedCache& cache);
  std::string Table() const;

  const ClusterOptions& options_;
  const Duration patience_;
  const std::string state_ = OwnState();
  const std::string worker_program_ = fleet::OwnFolder() + "/fanmill-worker";
  std::vector<fleet::Host> hosts_;
  std::map<std::pair<std::string, std::string>, Sizes> sizes_;  // by host and folder
  std::set<std::string> answered_;                              // the names of workers
  std::map<std::string, std::string> missed_;                   // the reason, by host
};

// This machine comes first, because its full disk may hold up the servers.
int CachePruning::Run() {
  if (options_.controller.empty() && IsRestored(state_)) return Complain(RestoredError(state_));
  PruneHere({});
  if (const auto [freed, kept] = PackCache().Clear(); freed + kept > 0)
    sizes_[{HostName(), DefaultCache() + "/packed"}] = {freed + kept, kept};
  const bool is_own =
      options_.controller.empty()
          ? options_.key.empty() || options_.key == fleet::RecordedClient(state_).key_file
          : fleet::IsRecordedController(state_, options_.controller);
  bool is_down = false;  // A controller at the default address then belongs to another cluster.
  if (is_own && access(state_.c_str(), F_OK) == 0) {
    // The record has commands, which run as this user.
    if (absl::Status own = CheckOwnDirectory(state_); !own.ok()) return Complain(own);
    hosts_ = fleet::RecordedHosts(state_);
    const fleet::ClusterSettings settings = fleet::RecordedSettings(state_);
    if (settings.workers.value_or(0) > 0 && !settings.worker.empty()) PruneHere(settings.worker);
    is_down = settings.workers.has_value() && fleet::RecordedClient(state_).controller.empty();
  }
  if (is_down) Say(kNoWorkersToAsk);
  absl::Status status = is_down ? absl::OkStatus() : PruneWorkers();
  status.Update(PruneHosts());
  const int printed = PrintOut(Table());
  for (const auto& [host, why] : missed_)
    Say(Printable(absl::StrCat(host, ": could not free the cache: ", why), kCacheTextBytesMax));
  if (!status.ok()) return Complain(status);
  return missed_.empty() ? printed : kExitNoReceipt;
}

void CachePruning::PruneHere(const fleet::WorkerSettings& settings) {
  const auto ran = RunProgram({PruneCommand(worker_program_, settings)}, patience_);
  if (ran.ok()) return OnCache(HostName(), ParsePruned(ran->output + ran->errors));
  missed_[HostName()] = std::string(ran.status().message());
}

absl::Status CachePruning::PruneWorkers() {
  ASSIGN_OR_RETURN(const auto cluster, Connect(options_));
  if (cluster->connection().HasTicket()) {
    Say("with a ticket, this command frees only your own caches; for those of the cluster's "
        "hosts, ask its administrator");
    return absl::OkStatus();
  }
  const client::Options& found = cluster->connection().options();
  ASSIGN_OR_RETURN(const Address address, ParseAddress(found.controller, kControlPort));
  if (options_.controller.empty() &&
      absl::IsNotFound(ConnectPlain(address, found.patience).status())) {
    Say(kNoWorkersToAsk);
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const pb::CommandReply reply, AskWorkersToPrune(*cluster, patience_));
  for (const bool is_gone : {false, true}) {  // A lost worker may have a successor of its name.
    for (const pb::Member& member : reply.members()) {
      if (member.role() == pb::WORKER && member.gone() == is_gone) OnWorker(member);
    }
  }
  return absl::OkStatus();
}

void CachePruning::OnWorker(const pb::Member& worker) {
  const std::string& host =
      fleet::FindHost(hosts_, worker.name()) != nullptr ? worker.name() : worker.host();
  if (pb::Health health; health.ParseFromString(worker.health()) && health.has_cache()) {
    answered_.insert(worker.name());
    OnCache(host, health.cache());
  } else if (worker.gone()) {
    if (!worker.left() && !answered_.contains(worker.name()))
      missed_[host] = "its worker is not connected; see: fanmill doctor";
  } else if (IsStillPruning(worker)) {
    missed_[host] = "its worker has not finished in time; pass a longer --timeout";
  } else if (worker.reports_health() && worker.health().empty()) {
    missed_[host] = "the controller has no room for its report, but its worker has got the request";
  } else {
    missed_[host] = "its worker reports no cache";
  }
}

// Only a login deletes old programs. It also frees the cache if the host's worker has not.
absl::Status CachePruning::PruneHosts() {
  if (hosts_.empty()) return absl::OkStatus();
  fleet::HostPlan plan;
  plan.cluster = fleet::RecordedId(state_);
  ASSIGN_OR_RETURN(plan.program, fleet::PackWorker(worker_program_));
  fleet::RemoteCalls calls(SshOf(state_, ""));
  const auto log_in = [&](const fleet::Host& host, fleet::Archive archive) {
    auto argv = PruneCommand(".cache/fanmill/" + plan.program.name + "/start", host.worker);
    if (answered_.contains(host.name)) argv.clear();
    fleet::RemoteCall call = StartCallOf(plan, host, "prune", plan.program, archive, {}, argv);
    call.patience = patience_;
    calls.Add(std::move(call));
  };
  for (const fleet::Host& host : hosts_) log_in(host, fleet::Archive::kNotSent);
  WatchSignals();  // The end of `calls` stops the logins.
  while (!calls.Done()) {
    if (SignalSeen() != 0) return absl::CancelledError("interrupted");
    const std::optional<fleet::RemoteAnswer> answer = calls.Next(fleet::kAnswerWait);
    if (!answer.has_value()) continue;
    const std::string& host = answer->host;
    const fleet::HostAnswer got(*answer);
    if (!got.failed()) OnPrograms(host, got.rest);
    if (answered_.contains(host)) {
      if (got.failed()) Say(host + ": could not look for old worker programs: " + got.rest);
    } else if (got.failed()) {
      missed_[host] = got.rest;
    } else if (got.word == "program") {
      log_in(*fleet::FindHost(hosts_, host), fleet::Archive::kSent);
    } else {
      missed_.erase(host);
      OnCache(host, ParsePruned(answer->text));
    }
  }
  return absl::OkStatus();
}

// The answer is "FREED KEPT FOLDER", in KiB.
void CachePruning::OnPrograms(const std::string& host, const std::string& answer) {
  const std::vector<std::string> words = absl::StrSplit(answer, absl::MaxSplits(' ', 2));
  uint64_t freed = 0;
  uint64_t kept = 0;
  if (words.size() == 3 && absl::SimpleAtoi(words[0], &freed) &&
      absl::SimpleAtoi(words[1], &kept) && freed > 0) {
    sizes_[{host, words[2]}] = {(freed + kept) << 10, kept << 10};
  }
}

// If workers share a cache, the first one sees all files, and the last one only the rest.
void CachePruning::OnCache(const std::string& host, const pb::PrunedCache& cache) {
  if (!cache.error().empty()) {
    missed_[host] = cache.error();
    return;
  }
  Sizes& sizes = sizes_[{host, cache.folder()}];
  sizes.after = std::min<uint64_t>(sizes.after, cache.bytes_after());
  sizes.before = std::max<uint64_t>({sizes.before, cache.bytes_before(), sizes.after});
}

std::string CachePruning::Table() const {
  int width = 4;
  for (const auto& [place, sizes] : sizes_)
    width = std::max(width, static_cast<int>(place.first.size()));
  const auto line = [width](const std::string& host, const std::string& freed,
                            const std::string& kept, const std::string& folder) {
    return absl::StrFormat("%-*s  %10s  %10s  %s\n", width, Printable(host, kCacheTextBytesMax),
                           freed, kept, Printable(folder, kCacheTextBytesMax));
  };
  std::string table = line("HOST", "FREED", "KEPT", "FOLDER");
  for (const auto& [place, sizes] : sizes_) {
    table += line(place.first, SizeText(sizes.before - sizes.after), SizeText(sizes.after),
                  place.second);
  }
  return table;
}

}  // namespace

int PruneCaches(const ClusterOptions& options, Duration patience) {
  return CachePruning(options, patience).Run();
}

}  // namespace fanmill::cli
