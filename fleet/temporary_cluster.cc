#include "fleet/temporary_cluster.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/hosts/host_workers.h"
#include "fleet/record/record_file.h"
#include "fleet/remote_env.h"
#include "fleet/supervisor/restarts.h"
#include "lib/client/await.h"
#include "lib/journal/witness.h"
#include "lib/net/keys.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr Duration kTemporaryStartPatience = Seconds(60);
constexpr Duration kTemporaryStopPatience = Seconds(3);
constexpr Duration kTemporaryKillAfter = Seconds(1);  // on a host that has not confirmed the stop
constexpr Duration kTemporaryLoginPatience = Seconds(5);
constexpr int kSecondsWithoutWorkerMax = 30;  // by then, a worker without contact has left
constexpr size_t kRoutesTriedMax = 8;

// Returns an empty text if only a login can find the address.
std::string AddressByRoutes(const std::vector<fleet::Host>& hosts, const fleet::SshOptions& ssh) {
  std::string own;
  for (size_t i = 0; i < hosts.size(); ++i) {
    const std::string target = i < kRoutesTriedMax ? fleet::DirectTarget(ssh, hosts[i].name) : "";
    const std::string peer = target.empty() ? "" : ResolveHost(target).value_or("");
    own = peer.empty() ? "" : OwnHostTowards({peer, 1, ""}).value_or("");
    if (own.empty() || !IsLocal({own, 0, ""})) break;
  }
  return own;
}

// A run locks its record before it makes its key.
void DeleteKilledRuns(const std::string& parent, const std::string& prefix) {
  std::error_code error;
  for (std::filesystem::directory_iterator each(parent, error), end; each != end;
       each.increment(error)) {
    const std::string path = each->path().string();
    if (!each->path().filename().string().starts_with(prefix) || each->is_symlink(error) ||
        access((path + "/cluster.key").c_str(), F_OK) != 0) {
      continue;
    }
    if (fleet::ClusterRecord::Open(path).ok()) std::filesystem::remove_all(path, error);
  }
}

}  // namespace

absl::StatusOr<ClusterOptions> TemporaryCluster::Start(const std::vector<fleet::Host>& hosts,
                                                       const std::string& ssh,
                                                       const std::string& remote_env) {
  if (absl::Status made = MakeDirectory("hosts"); !made.ok()) return made;
  if (absl::Status kept = RecordRemoteEnv(record_->state(), remote_env); !kept.ok()) return kept;
  plan_.remote_env = RemoteEnvForHosts(record_->state());
  plan_.ssh = SshOf(record_->state(), ssh);
  if (absl::Status usable = fleet::CheckSsh(plan_.ssh); !usable.ok()) return usable;
  absl::StatusOr<std::string> own = AddressByRoutes(hosts, plan_.ssh);
  if (own->empty()) own = fleet::AddressSeenBy(hosts, plan_.ssh, HooksOfCommand(), true);
  if (!own.ok()) return own.status();
  fleet::Plan plan;
  plan.listen = Address{*own, 0, ""}.ForPeople();
  plan.durability = "os";
  plan.workers = 0;
  if (absl::Status ready = StartParts(std::move(plan)); !ready.ok()) return ready;
  if (absl::Status ready = StartWorkers(hosts); !ready.ok()) return ready;
  watch_ = std::thread([this, end = end_.get_future()] { Watch(end); });
  return options_;
}

absl::StatusOr<ClusterOptions> TemporaryCluster::StartHere(uint32_t workers, uint32_t slots) {
  if (absl::Status made = MakeDirectory("demo"); !made.ok()) return made;
  fleet::Plan plan;
  plan.listen = "127.0.0.1:0";
  plan.workers = workers;
  plan.slots = slots;
  if (absl::Status ready = StartParts(std::move(plan)); !ready.ok()) return ready;
  return options_;
}

absl::Status TemporaryCluster::StartParts(fleet::Plan plan) {
  UseTemporaryCluster();
  plan.is_temporary = true;
  plan.state = record_->state();
  plan.key_file = record_->KeyFile();
  plan_.start = fleet::TiedStart(children_);
  launch_.emplace(
      *record_, plan,
      fleet::LaunchHooks{HooksOfCommand().interrupted, [](const std::string&) {}, plan_.start});
  absl::Status ready = launch_->Run(kTemporaryStartPatience);
  options_ = {launch_->controller(), plan.key_file};
  return ready;
}

// The name has that of the machine, because locks may not work between machines.
absl::Status TemporaryCluster::MakeDirectory(const char* purpose) {
  const char* const variable = std::getenv("TMPDIR");
  const std::string parent =
      variable != nullptr && variable[0] == '/' ? variable : TemporaryDirectory();
  const std::string prefix = absl::StrCat("fanmill-", purpose, "-", getuid(), "@", HostName(), ".");
  DeleteKilledRuns(parent, prefix);
  std::string state = absl::StrCat(parent, "/", prefix, "XXXXXX");
  if (mkdtemp(state.data()) == nullptr) {
    return absl::UnavailableError(absl::StrCat("cannot create a folder in ", parent, ": ",
                                               ErrorText(errno),
                                               "; set TMPDIR to another directory"));
  }
  absl::StatusOr<fleet::ClusterRecord> record = fleet::ClusterRecord::Open(state);
  if (!record.ok()) return record.status();
  record_ = *std::move(record);
  ReplaceFile(state + kTemporaryMark, "", /*synced=*/false).IgnoreError();
  return MakeKeyFile(record_->KeyFile());
}

absl::Status TemporaryCluster::StartWorkers(const std::vector<fleet::Host>& hosts) {
  const absl::StatusOr<Address> controller = ParseAddress(options_.controller, 0);
  if (!controller.ok()) return controller.status();
  absl::StatusOr<fleet::ProgramFolder> program =
      fleet::PackWorker(fleet::OwnFolder() + "/fanmill-worker");
  if (!program.ok()) return program.status();
  plan_.cluster = absl::StrCat(absl::Hex(RandomId(), absl::kZeroPad16));
  plan_.controller = *controller;
  plan_.key = fleet::RecordText(options_.key);
  plan_.program = *std::move(program);
  plan_.is_temporary = true;
  fleet::HostStart start(plan_, launch_->cluster(),
                         {HooksOfCommand().interrupted, [](const std::string&) {}});
  const absl::StatusOr<size_t> failed = start.Run(hosts, kTemporaryStartPatience);
  reached_ = hosts;
  std::erase_if(reached_,
                [&start](const auto& host) { return start.unreached().contains(host.name); });
  for (const auto& [host, why] : start.outcomes()) {
    if (!why.empty()) Say(absl::StrCat(host, ": ", why));
  }
  if (!failed.ok() || *failed < hosts.size()) return failed.status();
  return absl::UnavailableError("no task has run, because no host has started a worker");
}

void TemporaryCluster::Watch(const std::future<void>& end) {
  const auto ends_within = [&end](int seconds) {
    return end.wait_for(std::chrono::seconds(seconds)) == std::future_status::ready;
  };
  absl::StatusOr<std::unique_ptr<client::Cluster>> cluster;
  for (int lonely_s = 0; lonely_s <= kSecondsWithoutWorkerMax && launch_->Check().ok();) {
    if (ends_within(1)) return;
    if (!cluster.ok())
      cluster = Connect(options_, OnSignal::kStopWaiting,
                        [&] { return ends_within(0) || !launch_->Check().ok(); });
    const auto status = cluster.ok() ? (*cluster)->BriefStatus() : cluster.status();
    lonely_s = status.ok() && std::ranges::none_of(status->members(), client::IsReadyWorker)
                   ? lonely_s + 1
                   : 0;
  }
  if (SignalSeen() != 0) return;
  const std::optional<Problem> ended = launch_->EndedPart();
  Say("the run cannot finish: " + (ended ? ended->text : "the workers of all hosts are lost"));
  has_failed_ = true;
  kill(getpid(), SIGTERM);
}

TemporaryCluster::~TemporaryCluster() {
  end_.set_value();
  if (watch_.joinable()) watch_.join();
  if (!reached_.empty()) StopWorkers();
  launch_.reset();
  if (!record_.has_value()) return;
  // A killed worker of this machine would leave a child behind for a while.
  std::vector<fleet::RecordedProcess> workers = Running();
  std::erase_if(workers, [](const auto& process) { return !process.IsWorker(); });
  for (const fleet::RecordedProcess& worker : workers) worker.Signal(SIGTERM);
  fleet::AwaitEnds(workers, kTemporaryStopPatience);
  children_.clear();
  std::error_code error;
  std::filesystem::remove_all(record_->state(), error);
}

// Only a host whose worker does not confirm the shutdown needs another login.
void TemporaryCluster::StopWorkers() {
  Instant deadline = Now() + kTemporaryStopPatience;
  const auto is_late = [&deadline] { return Now() >= deadline; };
  const auto cluster = Connect(options_, OnSignal::kGoOn, is_late);
  const auto drop_stopped = [this](const pb::CommandReply& reply) {
    const fleet::WorkersByName workers(&reply.members());
    std::erase_if(reached_, [&workers](const fleet::Host& host) {
      const pb::Member* const worker = workers.Find(host.name);
      return worker != nullptr && fleet::HasLeftInOrder(*worker);
    });
    return !reached_.empty();
  };
  if (cluster.ok()) client::ShutDownAndAwait(**cluster, true, drop_stopped).IgnoreError();
  deadline = Now() + kTemporaryLoginPatience;
  fleet::StopHosts(plan_.ssh, plan_.cluster, reached_, kTemporaryKillAfter, {is_late, Say},
                   [](const fleet::Host&) {})
      .IgnoreError();
}

}  // namespace fanmill::cli
