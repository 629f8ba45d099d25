#include "lib/report/links.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/core/printable.h"
#include "lib/report/figures.h"
#include "lib/report/timing_report.h"

namespace fanmill {
namespace {

constexpr uint64_t kLinkElapsedUsMin = 1'000'000;
constexpr double kSupplyBytesPerSecondMin = 50'000;  // Few links are slower.
constexpr size_t kLinkWorkerBytes = 17;

uint64_t LostTo(const LostTime& lost, Cause cause) { return lost[static_cast<size_t>(cause)]; }

std::string RateText(uint64_t bytes, uint64_t us) {
  const double rate = static_cast<double>(bytes) / static_cast<double>(us);
  return absl::StrFormat("%.*f MB/s", rate < 1 ? 2 : 1, rate);
}

// A submitter sends the files of a task before the task, so the slots wait for tasks meanwhile.
LinkWait WaitForSupply(const TimingReport& report) {
  const uint64_t bytes = report.file_bytes.fetched();
  const bool has_enough =
      static_cast<double>(bytes) >= kSupplyBytesPerSecondMin * InSeconds(report.elapsed_us);
  const double share = Percent(LostTo(report.lost_us, Cause::kWaiting), report.capacity_us) / 100;
  const auto us = static_cast<uint64_t>(share * static_cast<double>(report.elapsed_us));
  return {LinkWait::Kind::kSupply, "", has_enough ? us : 0, bytes};
}

std::string LinkCure(LinkWait::Kind kind, bool is_pipeline) {
  if (kind == LinkWait::Kind::kRemote)
    return "More hosts help, until the store's own link is full.";
  const std::string remote = absl::StrCat("Keep the files in object storage (",
                                          is_pipeline ? "[remote]" : "--remote", ")");
  if (kind == LinkWait::Kind::kSink)
    return remote +
           ", so that they bypass the sink.\nIf only this worker has waited, check the link of its "
           "own host.";
  return absl::StrCat(remote, ", or ", is_pipeline ? "run the driver" : "submit",
                      " beside the servers.");
}

std::string LinkVerdict(LinkWait::Kind kind) {
  return absl::StrCat("More slots would not help: ", LinkWords(kind), " decided the time.\n");
}

}  // namespace

// One slot may fetch the files for which all slots wait.
std::vector<LinkWait> WaitsOfWorkers(const TimingReport& report) {
  std::vector<LinkWait> waits;
  for (const WorkerTiming& worker : report.per_worker) {
    const pb::FileBytes& bytes = worker.file_bytes;
    const uint64_t slots_us =
        LostTo(worker.lost_us, Cause::kFiles) + LostTo(worker.lost_us, Cause::kSoftware);
    const uint64_t us = bytes.link_us() + bytes.remote_us();
    if (us == 0 || std::max(us, slots_us) < worker.run_us) continue;
    const bool is_remote = bytes.remote_us() > bytes.link_us();
    waits.push_back({is_remote ? LinkWait::Kind::kRemote : LinkWait::Kind::kSink, worker.name,
                     std::min(us, report.elapsed_us), MovedBytes(bytes)});
  }
  return waits;
}

std::optional<LinkWait> DecidingLink(const std::vector<LinkWait>& waits, uint64_t elapsed_us,
                                     uint64_t bound_us) {
  if (waits.empty() || elapsed_us < kLinkElapsedUsMin || bound_us > elapsed_us / 4 * 3)
    return std::nullopt;
  LinkWait longest = *std::ranges::max_element(waits, {}, &LinkWait::us);
  if (longest.us < std::max(elapsed_us / 2, bound_us)) return std::nullopt;
  // If the submitter and a worker have waited about as long, their common end is the slow one.
  for (const LinkWait& wait : waits) {
    if (longest.kind == LinkWait::Kind::kSubmitter && wait.kind == LinkWait::Kind::kSink &&
        wait.us >= longest.us / 4 * 3)
      longest = wait;
  }
  longest.us = std::min(longest.us, elapsed_us);
  return longest;
}

std::optional<LinkWait> DecidingLink(const TimingReport& report, bool is_stage) {
  std::vector<LinkWait> waits = WaitsOfWorkers(report);
  if (!is_stage) waits.push_back(WaitForSupply(report));
  return DecidingLink(waits, report.elapsed_us, report.lower_bound_us.value_or(0));
}

const char* LinkName(LinkWait::Kind kind) {
  constexpr const char* kNames[] = {"sink", "remote", "submitter", "submitter"};
  return kNames[static_cast<size_t>(kind)];
}

const char* LinkWords(LinkWait::Kind kind) {
  constexpr const char* kWords[] = {"the sink's link", "the links to the object store",
                                    "the submitter's link", "the submitter"};
  return kWords[static_cast<size_t>(kind)];
}

std::string LinkText(const LinkWait& wait, bool is_pipeline) {
  const std::string waiter = wait.kind == LinkWait::Kind::kSubmitter
                                 ? "The submitter"
                                 : "Worker " + Printable(wait.worker, kLinkWorkerBytes);
  return absl::StrCat(LinkVerdict(wait.kind), waiter, " waited ", Short(wait.us),
                      " for its transfers, at ", RateText(wait.bytes, wait.us), ".\n",
                      LinkCure(wait.kind, is_pipeline));
}

std::string LinkText(const TimingReport& report) {
  if (!report.link.has_value()) return "";
  const LinkWait& wait = *report.link;
  if (wait.kind == LinkWait::Kind::kSupply) {
    return absl::StrCat(LinkVerdict(wait.kind), "The slots waited ", Short(wait.us),
                        " for tasks, whose files came at ", RateText(wait.bytes, report.elapsed_us),
                        ".\nIf that is the speed of the submitter's link, there are two cures:\n",
                        LinkCure(wait.kind, false));
  }
  const pb::FileBytes& all = report.file_bytes;
  const bool is_remote = wait.kind == LinkWait::Kind::kRemote;
  const uint64_t bytes =
      is_remote ? all.from_remote() + all.to_remote() : all.fetched() + all.returned();
  return absl::StrCat(
      "Links decided the time: ", Printable(wait.worker, kLinkWorkerBytes), " waited ",
      Short(wait.us), " for its transfers.\nIt moved files at ", RateText(wait.bytes, wait.us),
      ", and the ", is_remote ? "object store" : "sink", " at ", RateText(bytes, report.elapsed_us),
      " on average.\nMore slots would not relieve ", LinkWords(wait.kind), ".\n",
      LinkCure(wait.kind, false));
}

}  // namespace fanmill
