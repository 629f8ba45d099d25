#include "lib/fleet/cluster_record.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/net/own_cluster.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

constexpr char kProcessFile[] = "/pids";
constexpr char kHostFile[] = "/hosts";

std::string FirstLine(const std::string& path) {
  std::string line;
  std::ifstream file(path);
  std::getline(file, line);
  return line;
}

// Skips lines of earlier versions, which are no hosts.
std::vector<Host> ReadHosts(const std::string& path) {
  std::vector<Host> hosts;
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) {
    const std::optional<Host> host = ParseHost(line).value_or(std::nullopt);
    if (host.has_value()) (void)AppendHost(*host, hosts);
  }
  return hosts;
}

absl::Status WriteHostFile(const std::string& path, const std::vector<Host>& hosts) {
  if (hosts.empty()) {
    unlink(path.c_str());
    return absl::OkStatus();
  }
  std::string text;
  for (const Host& host : hosts) absl::StrAppend(&text, host.Line(), "\n");
  return ReplaceFile(path, text, false);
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
                                                  const std::function<bool()>& wait) {
  // `fanmill run` makes the usual directory as well, and deploy/local.sh made the logs'.
  const MadeFor made_for = state == UsualState() ? MadeFor::kFanmill : MadeFor::kAnything;
  if (absl::Status own = MakeOwnDirectory(state, made_for); !own.ok()) return own;
  const absl::Status logs = MakeOwnDirectory(state + "/log", MadeFor::kFanmill);
  if (!logs.ok()) return logs;
  const std::string name = state + "/fleet.lock";
  FileDescriptor lock(open(name.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (lock.get() < 0) {
    return absl::UnavailableError(absl::StrCat("cannot open ", name, ": ", ErrorText(errno)));
  }
  while (flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno == EWOULDBLOCK && wait && wait()) continue;
    return absl::UnavailableError(absl::StrCat("another fanmill up or down is at work in ", state,
                                               "; wait until it is done"));
  }
  ClusterRecord record(state, std::move(lock));
  record.processes_ = RecordedProcesses(state);
  record.hosts_ = RecordedHosts(state);
  record.reached_hosts_ = ReadHosts(record.ReachedHostFile());
  return record;
}

std::string ClusterRecord::HostFile() const { return state_ + kHostFile; }

std::string ClusterRecord::ProcessFile() const { return state_ + kProcessFile; }

std::vector<RecordedProcess> ClusterRecord::Running() const {
  std::vector<RecordedProcess> running;
  for (const RecordedProcess& process : processes_) {
    if (process.Runs()) running.push_back(process);
  }
  return running;
}

// Appends the line, so that scripts can follow the start of a thousand workers.
absl::Status ClusterRecord::Add(RecordedProcess process) {
  const std::string name = ProcessFile();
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
  std::string text;
  for (const RecordedProcess& process : processes_) absl::StrAppend(&text, process.Line(), "\n");
  return ReplaceFile(ProcessFile(), text, false);
}

void ClusterRecord::Clear() {
  processes_.clear();
  for (const std::string& file : {ProcessFile(), AddressFile(), KeyFile()}) unlink(file.c_str());
}

std::string ClusterRecord::address() const { return FirstLine(AddressFile()); }

absl::Status ClusterRecord::PutHost(const Host& host) { return PutInto(hosts_, host, HostFile()); }

absl::Status ClusterRecord::DropHost(const std::string& name) {
  return DropFrom(hosts_, name, HostFile());
}

absl::Status ClusterRecord::PutReachedHost(const Host& host) {
  return PutInto(reached_hosts_, host, ReachedHostFile());
}

absl::Status ClusterRecord::DropReachedHost(const std::string& name) {
  return DropFrom(reached_hosts_, name, ReachedHostFile());
}

std::vector<std::string> ClusterRecord::EndedWorkers() const {
  std::vector<std::string> names;
  std::ifstream file(EndedWorkerFile());
  for (std::string line; std::getline(file, line);) names.push_back(line);
  for (const RecordedProcess& process : processes_) {
    if (process.IsBeforeReboot()) names.push_back(process.name);
  }
  return names;
}

absl::Status ClusterRecord::SetEndedWorkers(const std::vector<std::string>& names) {
  if (!names.empty()) {
    return ReplaceFile(EndedWorkerFile(), absl::StrJoin(names, "\n") + "\n", false);
  }
  unlink(EndedWorkerFile().c_str());
  return absl::OkStatus();
}

std::string ClusterRecord::ssh() const { return FirstLine(state_ + "/ssh"); }

absl::Status ClusterRecord::SetSsh(const std::string& command) {
  return ReplaceFile(state_ + "/ssh", command + "\n", false);
}

absl::StatusOr<std::string> ClusterRecord::Id() const {
  const std::string name = state_ + "/id";
  std::string id = FirstLine(name);
  if (!id.empty()) return id;
  id = absl::StrCat(absl::Hex(RandomId(), absl::kZeroPad16));
  if (absl::Status written = ReplaceFile(name, id + "\n"); !written.ok()) return written;
  return id;
}

std::vector<RecordedProcess> RecordedProcesses(const std::string& state) {
  std::vector<RecordedProcess> processes;
  std::ifstream file(state + kProcessFile);
  for (std::string line; std::getline(file, line);) {
    std::optional<RecordedProcess> process = RecordedProcess::Parse(line);
    if (process.has_value()) processes.push_back(*std::move(process));
  }
  return processes;
}

std::vector<Host> RecordedHosts(const std::string& state) { return ReadHosts(state + kHostFile); }

}  // namespace fanmill::fleet
