#include "fleet/supervisor/supervisor_record.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "fleet/launch/launch.h"
#include "fleet/launch/parts.h"
#include "fleet/launch/start_free.h"
#include "fleet/record/record_file.h"
#include "lib/core/gpu_names.h"
#include "lib/core/printable.h"
#include "lib/os/file.h"
#include "lib/os/kin.h"

namespace fanmill::fleet {
namespace {

constexpr char kSupervisorFile[] = "/supervisor";
constexpr char kRestartFile[] = "/restarts";
constexpr char kLeftFile[] = "/left";
constexpr char kOutdatedFile[] = "/outdated";
constexpr size_t kOutdatedKeptMax = 20000;  // the newest
constexpr Duration kSupervisorEndPatience = Seconds(5);
constexpr size_t kRestartReasonBytesMax = 300;

}  // namespace

std::optional<RecordedProcess> RecordedSupervisor(const std::string& state) {
  return RecordedProcess::Parse(FirstRecordLine(state + kSupervisorFile));
}

absl::Status StartSupervisor(const ClusterRecord& record,
                             std::optional<PartEnvironment> environment) {
  StartHooks hooks;
  hooks.log = [&record](const std::string& name) { return record.LogOf(name); };
  hooks.interrupted = [] { return false; };
  hooks.on_started = [&record](const RecordedProcess& process) {
    return ReplaceFile(record.state() + kSupervisorFile, process.Line() + "\n", false);
  };
  Part supervisor = SupervisorOf(record.state());
  supervisor.environment = std::move(environment);
  return StartFree({supervisor}, hooks);
}

// The first worker offers the GPUs in its environment, so its successor needs the same variables.
void AdoptGpusOfWorker(const ClusterRecord& record) {
  const std::vector<RecordedProcess> running = record.Running();
  const auto worker = std::ranges::find(running, "worker-1", &RecordedProcess::name);
  const std::optional<std::string> variables =
      worker == running.end() ? std::nullopt : EnvironmentOf(worker->pid);
  if (!variables.has_value()) return;
  const std::string entries = '\0' + *variables;
  for (const char* name : kGpuVariables) {
    const std::string start = '\0' + absl::StrCat(name, "=");
    unsetenv(name);
    const size_t at = entries.find(start);
    if (at != std::string::npos) setenv(name, &entries[at + start.size()], 1);
  }
}

void StopSupervisor(const ClusterRecord& record) {
  const std::optional<RecordedProcess> supervisor = RecordedSupervisor(record.state());
  unlink((record.state() + kSupervisorFile).c_str());
  if (!supervisor.has_value()) return;
  supervisor->Signal(SIGTERM);
  AwaitEnds({*supervisor}, kSupervisorEndPatience);
}

std::vector<Restart> RecordedRestarts(const std::string& state) {
  std::vector<Restart> restarts;
  for (const std::string& line : RecordLines(state + kRestartFile)) {
    const std::vector<std::string> words = absl::StrSplit(line, absl::MaxSplits(' ', 2));
    int64_t time = 0;
    if (words.size() == 3 && absl::SimpleAtoi(words[0], &time)) {
      restarts.push_back({time, words[1], words[2]});
    }
  }
  return restarts;
}

absl::Status RecordRestarts(const ClusterRecord& record, const std::vector<Restart>& restarts) {
  const std::string file = record.state() + kRestartFile;
  std::vector<std::string> lines = RecordLines(file);
  for (const Restart& restart : restarts) {
    lines.push_back(absl::StrCat(restart.time, " ", restart.name, " ",
                                 Printable(restart.reason, kRestartReasonBytesMax)));
  }
  lines.erase(lines.begin(), lines.end() - std::min(lines.size(), kRestartsKeptMax));
  return WriteRecordLines(file, lines);
}

void ForgetRestarts(const ClusterRecord& record) {
  for (const char* name : {kRestartFile, kLeftFile, kOutdatedFile})
    unlink((record.state() + name).c_str());
}

std::set<uint64_t> RecordedOutdated(const std::string& state) {
  std::set<uint64_t> incarnations;
  for (const std::string& line : RecordLines(state + kOutdatedFile)) {
    if (uint64_t each = 0; absl::SimpleAtoi(line, &each)) incarnations.insert(each);
  }
  return incarnations;
}

absl::Status AddOutdated(const ClusterRecord& record, const std::set<uint64_t>& incarnations) {
  if (incarnations.empty()) return absl::OkStatus();
  const std::string file = record.state() + kOutdatedFile;
  std::vector<std::string> lines = RecordLines(file);
  for (const uint64_t each : incarnations) lines.push_back(absl::StrCat(each));
  lines.erase(lines.begin(), lines.end() - std::min(lines.size(), kOutdatedKeptMax));
  return WriteRecordLines(file, lines);
}

std::set<std::string> RecordedLeft(const std::string& state) {
  const std::vector<std::string> names = RecordLines(state + kLeftFile);
  return {names.begin(), names.end()};
}

absl::Status RecordLeft(const std::string& state, const std::set<std::string>& names) {
  return WriteRecordLines(state + kLeftFile, {names.begin(), names.end()});
}

}  // namespace fanmill::fleet
