// The checks of what each process reports about itself and its host.
#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/names.h"
#include "lib/core/size_text.h"
#include "lib/daemon/host_health.h"
#include "monitor/doctor/checks.h"

namespace fanmill::cli {
namespace {

constexpr Duration kDropsCountFor = Seconds(600);
constexpr double kLimitShareMax = 0.8;
constexpr uint64_t kFreeBytesMin = 128 << 20;  // twice what a journal leaves free
constexpr Duration kClockOffsetMax = Seconds(1);

// Numbers of other processes may be anything. Sums of these durations do not overflow.
Duration Reported(uint64_t us) {
  return Micros(static_cast<int64_t>(std::min(us, uint64_t{1} << 60)));
}

// Returns "5 processes", or "4 of 5 processes" if some have not reported.
std::string Reporting(const std::vector<Part>& parts) {
  const auto count = static_cast<size_t>(
      std::ranges::count_if(parts, [](const Part& part) { return part.health.has_value(); }));
  return (count < parts.size() ? absl::StrCat(count, " of ") : "") +
         CountText(parts.size(), "process");
}

void CheckVersions(const Examined& examined, Findings& findings) {
  const std::string& usual = examined.parts.front().member.version();
  if (usual.empty()) return findings.Skip("versions", "the controller did not report its own");
  const auto compare = [&](const std::string& name, const std::string& version,
                           const std::string& fix) {
    if (version == usual) return;
    findings.Add(
        "versions",
        {"versions_differ",
         absl::StrCat(name, " has version ", version, ", and the controller has ", usual), fix});
  };
  compare(
      "this command", examined.version,
      "install the same version here, or upgrade the cluster with fanmill restart on its machine");
  for (const Part& part : examined.parts) {
    if (part.member.gone()) continue;
    compare(part.name, part.member.version(),
            absl::StrCat("run fanmill restart, which lets running tasks finish first; without "
                         "fanmill up, install the same version on ",
                         part.host, ", and restart that process"));
  }
  findings.Pass("versions", "all processes have " + usual);
}

void CheckMessages(const Part& part, const pb::Health& health, Findings& findings) {
  for (const pb::DroppedFrames& dropped : health.dropped()) {
    if (Reported(dropped.age_us()) > kDropsCountFor) continue;
    const bool are_results = dropped.channel() == ChannelName(Channel::kResults);
    const std::string text =
        absl::StrCat(part.name, " refused ", CountText(dropped.count(), "message"), " on the ",
                     dropped.channel(), " channel, the last one ",
                     RoughTime(Reported(dropped.age_us())), " ago: ", dropped.reason());
    if (dropped.other_protocol()) {
      findings.Add("messages",
                   {"versions_differ", text, "install the same version of Fanmill on all hosts"});
    } else if (are_results) {
      findings.Add("messages",
                   {"results_refused", text,
                    "replace the worker that sends them. Its tasks fail with exit code 76, and "
                    "fanmill results BATCH --json names it"});
    } else {
      findings.Add("messages", {"messages_refused", text,
                                "correct the program that sends them; PROTOCOL.md has the rules"});
    }
  }
}

bool IsNear(uint64_t needed, const pb::Limit& limit) {
  return limit.max() != 0 &&
         static_cast<double>(needed) > kLimitShareMax * static_cast<double>(limit.max());
}

void CheckLimits(const Part& part, const pb::Health& health, Findings& findings) {
  const pb::Limit& files = health.files();
  if (IsNear(files.used(), files)) {
    findings.Add("limits",
                 {"files_limit",
                  absl::StrCat(part.name, " has ", files.used(), " open files, and its limit is ",
                               files.max()),
                  absl::StrCat("restart it on ", part.host,
                               " with a higher ulimit -Hn, or LimitNOFILE= in its systemd unit")});
  }
  const pb::Limit& processes = health.processes();
  const uint32_t idle = part.member.slots() - std::min(part.member.slots(), part.member.running());
  if (!IsNear(processes.used() + idle, processes)) return;
  findings.Add(
      "limits",
      {"processes_limit",
       absl::StrCat(part.name, " has a limit of ", processes.max(), " processes and threads; ",
                    processes.used(), " are in use",
                    idle == 0 ? "" : absl::StrCat(", and its idle slots need ", idle, " more")),
       processes.cgroup().empty()
           ? absl::StrCat("restart it on ", part.host, " with a higher ulimit -u")
           : absl::StrCat("raise TasksMax= of its systemd unit, or ", processes.cgroup(),
                          "/pids.max on ", part.host)});
}

void CheckDisk(const Part& part, const pb::Health& health, Findings& findings) {
  if (!health.has_disk()) return;
  const pb::DiskHealth& disk = health.disk();
  // The workers of one host share a disk, and so one line.
  const std::string folder = absl::StrCat(disk.folder(), " on ", part.host);
  const std::string move =
      part.IsWorker()
          ? "restart the workers there with --spill-dir DIR on another disk, such as with "
            "fanmill add --spill-dir DIR HOST or fanmill up --spill-dir DIR"
          : "stop " + part.name + ", move its state to another disk, and pass --state DIR";
  const std::string time = RoughTime(Reported(disk.sync_us()));
  if (!disk.loss().empty()) {
    findings.Add("disks", {"files_lost", absl::StrCat("on ", part.host, ", ", disk.loss()),
                           "fetch the results that you need while the servers run; then restore a "
                           "backup, or restart that server with --accept-loss",
                           std::string(RoleName(part.member.role()))});
  }
  if (disk.hangs()) {
    return findings.Add(
        "disks",
        {"disk_slow", absl::StrCat("a write to ", folder, " takes more than ", time), move});
  }
  if (disk.free_bytes() < kFreeBytesMin) {
    findings.Add(
        "disks",
        {"disk_full", absl::StrCat("only ", SizeText(disk.free_bytes()), " are free in ", folder),
         part.IsWorker() ? "delete files there, or " + move
                         : "delete files there, or old results with fanmill prune --keep N"});
  } else if (!disk.write_error().empty()) {
    findings.Add("disks", {"disk_unwritable",
                           absl::StrCat("a write to ", folder, " fails: ", disk.write_error()),
                           "check the quota and the permissions, or " + move});
  }
  if (Reported(disk.sync_us()) > kSlowSync) {
    findings.Add("disks", {"disk_slow", absl::StrCat("a synced write to ", folder, " takes ", time),
                           move + "; or use --durability os, which waits for no disk"});
  }
  if (disk.remote() && !part.IsWorker()) {
    findings.Add("disks",
                 {"network_disk",
                  folder + " is not on a local file system, so its locks may not hold", move});
  }
}

// `least` and `most` bound how far the clock is ahead of the controller's.
void CheckClock(const std::string& host, Duration least, Duration most, Findings& findings) {
  if (least <= kClockOffsetMax && most >= -kClockOffsetMax) return;
  const bool is_ahead = least > kClockOffsetMax;
  findings.Add("clocks",
               {"clocks_differ",
                absl::StrCat("the clock of ", host, " is ", RoughTime(is_ahead ? least : -most),
                             is_ahead ? " ahead of" : " behind",
                             " the controller's, so logs and start times do not line up"),
                "run timedatectl set-ntp true on both hosts"});
}

// A report's age at the controller lacks its time on the way, which is at most the time between the
// beginning of the checkup and its arrival.
void CheckClocks(const Examined& examined, Findings& findings) {
  const doctor::Evidence& evidence = examined.evidence;
  const std::optional<pb::Health>& controller = examined.parts.front().health;
  if (!controller.has_value())
    return findings.Skip("clocks", "the controller did not report its own");
  const Duration now = Reported(controller->unix_us());
  const Duration own = examined.unix_offset - now;
  CheckClock("this machine", evidence.status_asked.time_since_epoch() + own,
             evidence.status_arrived.time_since_epoch() + own, findings);
  std::map<std::string, std::pair<Duration, Duration>> by_host;  // the largest offset
  for (const Part& part : examined.parts) {
    if (!part.health.has_value() || part.member.role() == pb::CONTROLLER) continue;
    const Duration sent = Reported(part.health->unix_us()) - now;
    const std::pair bounds(sent + Reported(part.member.health_age_us()),
                           sent + Reported(evidence.status.checkup_age_us()));
    auto& kept = by_host.emplace(part.host, bounds).first->second;
    if (std::max(bounds.first, -bounds.second) > std::max(kept.first, -kept.second)) kept = bounds;
  }
  for (const auto& [host, bounds] : by_host)
    CheckClock(host, bounds.first, bounds.second, findings);
  findings.Pass("clocks", absl::StrCat("the clocks of ", Reporting(examined.parts),
                                       " agree within ", RoughTime(kClockOffsetMax)));
}

}  // namespace

void CheckHosts(const Examined& examined, Findings& findings) {
  const auto check_each = [&](void (*check)(const Part&, const pb::Health&, Findings&)) {
    for (const Part& part : examined.parts) {
      if (part.health.has_value()) check(part, *part.health, findings);
    }
  };
  const pb::ProbeReply& ventilator = examined.evidence.ProbeOf(0);
  const std::string reporting = Reporting(examined.parts);
  CheckVersions(examined, findings);
  check_each(CheckMessages);
  findings.Pass("messages", reporting + " refused no message in the last 10 minutes");
  if (examined.evidence.AreLanesFull()) {
    findings.Add("limits",
                 {"lanes_limit",
                  absl::StrCat("the ventilator serves ", CountText(ventilator.lanes(), "worker"),
                               ", its maximum; a further one stays joining"),
                  "restart fanmill-ventilator with more --lane-ports, or a higher ulimit -Hn"});
  }
  check_each(CheckLimits);
  findings.Pass("limits", "there is room for more files and processes in " + reporting);
  if (!ventilator.sink_full().empty()) {
    const std::string& text = ventilator.sink_full();
    findings.Add("disks", {"disk_full", "the sink has no room for results, so tasks wait", text});
  }
  check_each(CheckDisk);
  findings.Pass("disks", "the disks of " + reporting + " have free space, and write fast enough");
  CheckClocks(examined, findings);
}

}  // namespace fanmill::cli
