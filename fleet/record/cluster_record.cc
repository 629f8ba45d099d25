#include "fleet/record/cluster_record.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "fleet/record/door_record.h"
#include "fleet/record/record_file.h"
#include "fleet/record/record_machine.h"
#include "lib/net/address.h"
#include "lib/net/own_cluster.h"
#include "lib/net/people.h"
#include "lib/os/clock.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

constexpr char kProcessFile[] = "/pids";
constexpr char kHostFile[] = "/hosts";
constexpr char kHostFailureFile[] = "/host_failures";
constexpr Duration kInterruptionPatience = Seconds(5);
constexpr Duration kLockRetry = Millis(10);

// The lock file names the last process that has allowed its interruption.
bool InterruptHolder(const std::string& lock_file) {
  const auto holder = RecordedProcess::Parse(FirstRecordLine(lock_file));
  if (!holder.has_value() || !holder->Runs()) return false;
  holder->Signal(SIGTERM);
  return true;
}

absl::StatusOr<FileDescriptor> LockRecord(const std::string& state,
                                          const std::function<bool()>& wait) {
  const std::string name = state + "/fleet.lock";
  FileDescriptor lock(open(name.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (lock.get() < 0) {
    return absl::UnavailableError(absl::StrCat("cannot open ", name, ": ", ErrorText(errno)));
  }
  const Instant quiet_until = Now() + kInterruptionPatience;
  while (flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) {
      return UnusableState(state, absl::StrCat("its file system has no locks (", ErrorText(errno),
                                               "); choose a local directory with --state DIR"));
    }
    if (InterruptHolder(name) && Now() < quiet_until) {
      WaitFor(kLockRetry);
    } else if (!wait || !wait()) {
      return absl::UnavailableError(absl::StrCat("another fanmill up or down is at work in ", state,
                                                 "; wait until it is done"));
    }
  }
  return lock;
}

// Skips lines of earlier versions, which are no hosts.
std::vector<Host> ReadHosts(const std::string& path) {
  std::vector<Host> hosts;
  for (const std::string& line : MigratedLines(path)) {
    const std::optional<Host> host = ParseHost(line).value_or(std::nullopt);
    if (host.has_value()) (void)AppendHost(*host, hosts);
  }
  return hosts;
}

absl::Status WriteHostFile(const std::string& path, const std::vector<Host>& hosts) {
  std::vector<std::string> lines;
  lines.reserve(hosts.size());
  for (const Host& host : hosts) lines.push_back(host.Line());
  return WriteRecordLines(path, lines);
}

absl::Status PutInto(std::vector<Host>& hosts, const Host& host, const std::string& path) {
  const auto found = std::ranges::find(hosts, host.name, &Host::name);
  if (found == hosts.end()) {
    hosts.push_back(host);
  } else {
    *found = host;
  }
  return WriteHostFile(path, hosts);
}

absl::Status DropFrom(std::vector<Host>& hosts, const std::string& name, const std::string& path) {
  std::erase_if(hosts, [&name](const Host& host) { return host.name == name; });
  return WriteHostFile(path, hosts);
}

}  // namespace

absl::StatusOr<ClusterRecord> ClusterRecord::Open(const std::string& state,
                                                  const std::function<bool()>& wait,
                                                  Machine machine) {
  // `fanmill run` makes the usual directory as well, and deploy/local.sh made the logs'.
  const MadeFor made_for = state == UsualState() ? MadeFor::kFanmill : MadeFor::kAnything;
  if (absl::Status own = MakeOwnDirectory(state, made_for); !own.ok()) return own;
  const absl::Status logs = MakeOwnDirectory(state + "/log", MadeFor::kFanmill);
  if (!logs.ok()) return logs;
  absl::StatusOr<FileDescriptor> lock = LockRecord(state, wait);
  if (!lock.ok()) return lock.status();
  if (machine == Machine::kOfCluster) {
    if (absl::Status here = CheckMachine(state); !here.ok()) return here;
  }
  ClusterRecord record(state, *std::move(lock));
  record.processes_ = RecordedProcesses(state);
  record.hosts_ = RecordedHosts(state);
  record.reached_hosts_ = RecordedReachedHosts(record.state());
  return record;
}

void ClusterRecord::AllowInterruption() const {
  (void)WriteAllAt(lock_.get(), RecordedProcess::Of(getpid(), "holder").Line() + "\n", 0);
}

std::vector<RecordedProcess> ClusterRecord::Running() const {
  std::vector<RecordedProcess> running = processes_;
  std::erase_if(running, std::not_fn(&RecordedProcess::Runs));
  return running;
}

// Appends the line, so that scripts can follow the start of a thousand workers.
absl::Status ClusterRecord::Add(RecordedProcess process) {
  const auto earlier = std::ranges::find(processes_, process.name, &RecordedProcess::name);
  if (earlier != processes_.end()) {
    *earlier = std::move(process);
    return Write();
  }
  const std::string name = state_ + kProcessFile;
  const FileDescriptor file(
      open(name.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0600));
  const std::string line = process.Line() + "\n";
  processes_.push_back(std::move(process));
  if (file.get() >= 0 && WriteAll(file.get(), line)) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("cannot write ", name, ": ", ErrorText(errno)));
}

absl::Status ClusterRecord::DropEnded() {
  if (absl::Status kept = SetEndedWorkers(EndedWorkers()); !kept.ok()) return kept;
  processes_ = Running();
  return Write();
}

absl::Status ClusterRecord::Write() const {
  std::vector<std::string> lines;
  lines.reserve(processes_.size());
  for (const RecordedProcess& process : processes_) lines.push_back(process.Line());
  return WriteRecordLines(state_ + kProcessFile, lines);
}

void ClusterRecord::Clear() {
  processes_.clear();
  if (!ValidTickets(state_).empty() || !ReadPeople(state_).ok())
    rename(KeyFile().c_str(), KeptKeyFile().c_str());
  for (const std::string& file :
       {state_ + kProcessFile, AddressFile(), KeyFile(), absl::StrCat(state_, "/", kMachineFile)}) {
    unlink(file.c_str());
  }
}

std::string ClusterRecord::address() const { return FirstRecordLine(AddressFile()); }

absl::Status ClusterRecord::PutHost(const Host& host) {
  return PutInto(hosts_, host, state_ + kHostFile);
}

absl::Status ClusterRecord::DropHost(const std::string& name) {
  return DropFrom(hosts_, name, state_ + kHostFile);
}

absl::Status ClusterRecord::PutReachedHost(const Host& host) {
  return PutInto(reached_hosts_, host, ReachedHostFile());
}

absl::Status ClusterRecord::DropReachedHost(const std::string& name) {
  return DropFrom(reached_hosts_, name, ReachedHostFile());
}

std::vector<std::string> ClusterRecord::EndedWorkers() const {
  std::vector<std::string> names = RecordLines(EndedWorkerFile());
  for (const RecordedProcess& process : processes_) {
    if (process.IsBeforeReboot()) names.push_back(process.name);
  }
  return names;
}

absl::Status ClusterRecord::SetEndedWorkers(const std::vector<std::string>& names) {
  return WriteRecordLines(EndedWorkerFile(), names);
}

absl::Status ClusterRecord::SetSsh(const std::string& command) {
  return ReplaceFile(state_ + "/ssh", command + "\n", false);
}

absl::StatusOr<std::string> ClusterRecord::Id() const {
  const std::string name = state_ + "/id";
  std::string id = RecordedId(state_);
  if (!id.empty()) return id;
  id = absl::StrCat(absl::Hex(RandomId(), absl::kZeroPad16));
  if (absl::Status written = ReplaceFile(name, id + "\n"); !written.ok()) return written;
  return id;
}

std::vector<RecordedProcess> RecordedProcesses(const std::string& state) {
  std::vector<RecordedProcess> processes;
  for (const std::string& line : RecordLines(state + kProcessFile)) {
    std::optional<RecordedProcess> process = RecordedProcess::Parse(line);
    if (process.has_value()) processes.push_back(*std::move(process));
  }
  return processes;
}

std::vector<Host> RecordedHosts(const std::string& state) { return ReadHosts(state + kHostFile); }

std::vector<Host> RecordedReachedHosts(const std::string& state) {
  return ReadHosts(state + "/reached_hosts");
}

std::string RecordedId(const std::string& state) { return FirstRecordLine(state + "/id"); }
std::string RecordedSsh(const std::string& state) { return FirstRecordLine(state + "/ssh"); }

client::Options RecordedClient(const std::string& state) {
  client::Options options;
  options.controller = FirstRecordLine(absl::StrCat(state, "/", kAddressFile));
  const std::string key = absl::StrCat(state, "/", kClusterKeyFile);
  if (access(key.c_str(), F_OK) == 0) options.key_file = key;
  return options;
}

bool IsRecordedController(const std::string& state, const std::string& controller) {
  const std::string recorded = RecordedClient(state).controller;
  if (recorded.empty() || controller.empty()) return !recorded.empty();
  const absl::StatusOr<std::string> typed = ResolveEndpoint(controller, kControlPort);
  return typed.ok() && typed == ResolveEndpoint(recorded, kControlPort);
}

bool HasShutDown(const std::string& state) {
  return access((state + "/controller/shut_down").c_str(), F_OK) == 0;
}

HostFailures ReadHostFailures(const std::string& state) {
  HostFailures failures;
  for (const std::string& line : RecordLines(state + kHostFailureFile)) {
    const size_t space = line.find(' ');
    if (space != line.npos) failures[line.substr(0, space)] = line.substr(space + 1);
  }
  return failures;
}

absl::Status UpdateHostFailures(const std::string& state, const HostFailures& news) {
  HostFailures failures = ReadHostFailures(state);
  for (const auto& [host, reason] : news) failures[host] = reason;
  std::string text;
  for (const auto& [host, reason] : failures) {
    if (reason.empty()) continue;
    absl::StrAppend(&text, host, " ", absl::StrReplaceAll(reason, {{"\n", " "}}), "\n");
  }
  return ReplaceFile(state + kHostFailureFile, text, /*synced=*/false);
}

}  // namespace fanmill::fleet
