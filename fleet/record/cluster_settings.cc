#include "fleet/record/cluster_settings.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "fleet/record/door_record.h"
#include "fleet/record/record_file.h"
#include "lib/command/shell_quote.h"
#include "lib/core/duration_text.h"
#include "lib/core/printable.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

constexpr char kSettingsFile[] = "/settings";
constexpr size_t kHostsDescribedMax = 5;
constexpr size_t kDescriptionBytesMax = 600;

uint32_t DefaultWorkers(bool is_remote) { return is_remote ? 0 : 1; }

std::vector<std::string> WordsOf(const ClusterSettings& settings) {
  std::vector<std::string> words;
  const auto add = [&words](const char* option, const std::string& value) {
    if (!value.empty()) words.insert(words.end(), {option, value});
  };
  if (settings.workers.has_value()) add("--workers", absl::StrCat(*settings.workers));
  if (settings.slots > 0) add("--slots", absl::StrCat(settings.slots));
  add("--setup", settings.worker.setup);
  for (const auto& [name, value] : settings.worker.options) add(name.c_str(), value);
  if (settings.durability != Plan().durability) add("--durability", settings.durability);
  if (!settings.restarts.value_or(true)) words.emplace_back("--no-restart");
  for (const std::string& word : settings.SinkFlags()) words.push_back(word);
  add("--door", settings.door);
  add("--listen", settings.place.listen);
  add("--address", settings.place.address);
  if (settings.place.port.has_value()) add("--port", absl::StrCat(*settings.place.port));
  return words;
}

}  // namespace

LastStart LastStart::Here(const std::string& controller) {
  return {ParseAddress(controller, kControlPort).value_or(Address()).host, HostName(),
          absl::StrCat(BootId())};
}

bool LastStart::IsBeforeReboot() const {
  return machine == HostName() && boot != absl::StrCat(BootId());
}

std::vector<std::string> ClusterSettings::SinkFlags() const {
  std::vector<std::string> flags;
  if (!keep.empty() && keep != kNoSinkLimit) flags.insert(flags.end(), {"--keep", keep});
  if (!disk.empty() && disk != kNoSinkLimit) flags.insert(flags.end(), {"--disk", disk});
  return flags;
}

std::vector<std::string> ClusterSettings::Lines() const {
  std::vector<std::string> lines;
  const auto add = [&lines](const char* name, const std::string& value) {
    if (!value.empty()) lines.push_back(absl::StrCat(name, " ", absl::CEscape(value)));
  };
  if (workers.has_value()) add("workers", absl::StrCat(*workers));
  if (slots > 0) add("slots", absl::StrCat(slots));
  worker.WriteLines("worker_option", add);
  add("durability", durability);
  if (restarts.has_value()) add("restarts", *restarts ? "yes" : "no");
  add("listen", place.listen);
  add("address", place.address);
  if (place.port.has_value()) add("port", absl::StrCat(*place.port));
  for (const std::string& name : drained) add("drained", name);
  add("journal_machine", journal_machine);
  add("gpus", gpus);
  add("keep", keep);
  add("disk", disk);
  add("last_host", last_start.host);
  add("last_machine", last_start.machine);
  add("last_boot", last_start.boot);
  for (const std::string& entry : variables) add("variable", entry);
  add("directory", directory);
  return lines;
}

ClusterSettings ClusterSettings::Parse(const std::vector<std::string>& lines) {
  ClusterSettings settings;
  for (const std::string& line : lines) {
    const std::pair<std::string, std::string> words = absl::StrSplit(line, absl::MaxSplits(' ', 1));
    const std::string& name = words.first;
    std::string value;
    if (!absl::CUnescape(words.second, &value)) continue;
    uint32_t number = 0;
    const bool is_number = absl::SimpleAtoi(value, &number);
    if (name == "workers" && is_number) settings.workers = number;
    if (name == "slots" && is_number) settings.slots = number;
    settings.worker.ReadLine("worker_option", name, value);
    if (name == "durability") settings.durability = value;
    if (name == "restarts") settings.restarts = value != "no";
    if (name == "listen") settings.place.listen = value;
    if (name == "address") settings.place.address = value;
    if (name == "port" && is_number) settings.place.port = static_cast<uint16_t>(number);
    if (name == "drained") settings.drained.push_back(value);
    if (name == "journal_machine") settings.journal_machine = value;
    if (name == "gpus") settings.gpus = value;
    if (name == "keep") settings.keep = value;
    if (name == "disk") settings.disk = value;
    if (name == "last_host") settings.last_start.host = value;
    if (name == "last_machine") settings.last_start.machine = value;
    if (name == "last_boot") settings.last_start.boot = value;
    if (name == "variable") settings.variables.push_back(value);
    if (name == "directory") settings.directory = value;
  }
  return settings;
}

ClusterSettings RecordedSettings(const std::string& state) {
  const std::vector<std::string> lines = MigratedLines(state + kSettingsFile, "worker_option");
  auto settings = ClusterSettings::Parse(lines);
  if (lines.empty()) {
    const auto workers =
        std::ranges::count_if(RecordedProcesses(state), &RecordedProcess::IsWorker);
    if (workers > 0) settings.workers = static_cast<uint32_t>(workers);
  }
  settings.door = RecordedDoor(state);
  return settings;
}

absl::Status RecordSettings(const ClusterRecord& record, const ClusterSettings& settings) {
  return WriteRecordLines(record.state() + kSettingsFile, settings.Lines());
}

ClusterState StateOfCluster(const std::string& state) {
  if (std::ranges::any_of(RecordedProcesses(state), &RecordedProcess::Runs)) {
    return ClusterState::kRunning;
  }
  const client::Options client = RecordedClient(state);
  return client.controller.empty() && client.key_file.empty() ? ClusterState::kNone
                                                              : ClusterState::kStopped;
}

Request StillApplying(Request remembered, const Request& typed, ClusterState state) {
  ClusterSettings& kept = remembered.settings;
  const bool was_remote = remembered.IsRemote();
  const bool replaces = typed.IsRemote() && state == ClusterState::kNone;
  // The workers of a cluster for this machine alone must not take the tasks of hosts or jobs.
  const bool leaves_machine = typed.IsRemote() && !was_remote && state != ClusterState::kRunning;
  if (replaces) remembered.hosts.clear();
  std::erase_if(remembered.hosts, [&typed](const Host& host) {
    return std::ranges::count(typed.hosts, host.name, &Host::name) > 0;
  });
  if (replaces || typed.jobs.has_value()) remembered.jobs.reset();
  if (leaves_machine || typed.settings.workers.has_value()) kept.workers.reset();
  if (typed.settings.slots > 0) kept.slots = 0;
  kept.worker = kept.worker.KeptBeside(typed.settings.worker);
  if (!typed.settings.durability.empty()) kept.durability.clear();
  if (!typed.settings.keep.empty()) kept.keep.clear();
  if (!typed.settings.disk.empty()) kept.disk.clear();
  if (typed.settings.restarts.has_value()) kept.restarts.reset();
  if (replaces || !was_remote || !typed.settings.place.empty()) kept.place = {};
  if (!typed.settings.door.empty()) {
    if (state == ClusterState::kNone) kept.place = {.port = kept.place.port};
    kept.door.clear();
  }
  return remembered;
}

Request Combined(const Request& kept, const Request& typed) {
  Request both = kept;
  both.hosts.insert(both.hosts.begin(), typed.hosts.begin(), typed.hosts.end());
  if (typed.jobs.has_value()) both.jobs = typed.jobs;
  ClusterSettings& settings = both.settings;
  settings.workers = typed.settings.workers.value_or(
      kept.settings.workers.value_or(DefaultWorkers(both.IsRemote())));
  if (typed.settings.slots > 0) settings.slots = typed.settings.slots;
  settings.worker = settings.worker.With(typed.settings.worker);
  if (!typed.settings.durability.empty()) settings.durability = typed.settings.durability;
  if (!typed.settings.keep.empty()) settings.keep = typed.settings.keep;
  if (!typed.settings.disk.empty()) settings.disk = typed.settings.disk;
  if (typed.settings.restarts.has_value()) settings.restarts = typed.settings.restarts;
  if (!typed.settings.place.empty()) settings.place = typed.settings.place;
  if (!typed.settings.door.empty()) settings.door = typed.settings.door;
  if (typed.IsRemote() || typed.settings.workers.has_value()) return both;
  // The command names no workers, so its settings are meant for all of them.
  const auto apply = [&wanted = typed.settings](auto& workers) {
    if (wanted.slots > 0) workers.slots = wanted.slots;
    workers.worker = workers.worker.With(wanted.worker);
  };
  std::ranges::for_each(both.hosts, apply);
  if (both.jobs.has_value()) apply(*both.jobs);
  return both;
}

std::string Describe(const Request& request, bool is_remote) {
  std::vector<std::string> words;
  for (const Host& host : request.hosts) {
    if (words.size() < kHostsDescribedMax) words.push_back(host.name);
  }
  std::string text = ShellQuote(words);
  if (request.hosts.size() > words.size()) {
    absl::StrAppend(&text, " (and ", request.hosts.size() - words.size(), " more)");
  }
  ClusterSettings settings = request.settings;
  if (settings.workers == DefaultWorkers(is_remote)) settings.workers.reset();
  words = WordsOf(settings);
  if (const std::optional<JobPlan>& jobs = request.jobs; jobs.has_value()) {
    for (const std::string& word : jobs->kind.Flag()) words.push_back(word);
    if (jobs->job_time > Duration{0}) {
      words.insert(words.end(), {"--time", FormatDuration(jobs->job_time)});
    }
    words.insert(words.end(), {"--max-workers", absl::StrCat(jobs->workers_max)});
    if (!jobs->options.empty()) words.emplace_back("--");
    words.insert(words.end(), jobs->options.begin(), jobs->options.end());
  }
  absl::StrAppend(&text, text.empty() || words.empty() ? "" : " ", ShellQuote(words));
  return Printable(text, kDescriptionBytesMax);
}

std::string DescribeDropped(const JobPlan& before, const JobPlan& now) {
  ClusterSettings dropped;
  if (now.slots == 0) dropped.slots = before.slots;
  dropped.worker = before.worker.KeptBeside(now.worker);
  std::vector<std::string> words = WordsOf(dropped);
  if (now.workers_max == kWorkersMaxDefault && before.workers_max != now.workers_max) {
    words.insert(words.end(), {"--max-workers", absl::StrCat(before.workers_max)});
  }
  if (now.idle_time == kIdleTimeDefault && before.idle_time != now.idle_time) {
    words.insert(words.end(), {"--idle-timeout", FormatDuration(before.idle_time)});
  }
  if (now.job_time == Duration{0} && before.job_time != now.job_time) {
    words.insert(words.end(), {"--time", FormatDuration(before.job_time)});
  }
  if (now.shared != before.shared && now.shared.ends_with("/.cache/fanmill"))
    words.insert(words.end(), {"--shared", before.shared});
  if (now.options.empty() && !before.options.empty()) {
    words.emplace_back("--");
    words.insert(words.end(), before.options.begin(), before.options.end());
  }
  return Printable(ShellQuote(words), kDescriptionBytesMax);
}

void Apply(const ClusterSettings& settings, Plan& plan) {
  plan.workers = settings.workers.value_or(0);
  plan.slots = settings.slots;
  plan.worker = settings.worker;
  plan.door = settings.door;
  plan.sink_flags = settings.SinkFlags();
  if (!settings.durability.empty()) plan.durability = settings.durability;
}

}  // namespace fanmill::fleet
