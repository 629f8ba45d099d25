#include "lib/report/links.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/core/printable.h"
#include "lib/report/figures.h"
#include "lib/report/timing_report.h"

namespace fanmill {
namespace {

constexpr size_t kLinkWorkerBytes = 17;

std::string CureLines(LinkWait::Kind kind, bool is_pipeline) {
  return LinkCure(kind, is_pipeline) +
         (kind == LinkWait::Kind::kSink
              ? ".\nIf only this worker has waited, check the link of its own host."
              : ".");
}

std::string LinkVerdict(LinkWait::Kind kind) {
  return absl::StrCat("More slots would not help: ", LinkWords(kind), " decided the time.\n");
}

}  // namespace

std::string RateText(uint64_t bytes, uint64_t us) {
  const double rate = static_cast<double>(bytes) / static_cast<double>(std::max<uint64_t>(us, 1));
  return absl::StrFormat("%.*f MB/s", rate < 1 ? 2 : 1, rate);
}

std::string LinkCure(LinkWait::Kind kind, bool is_pipeline) {
  if (kind == LinkWait::Kind::kRemote) return "More hosts help, until the store's own link is full";
  const std::string remote = absl::StrCat("Keep the files in object storage (",
                                          is_pipeline ? "[remote]" : "--remote", ")");
  if (kind == LinkWait::Kind::kSink) return remote + ", so that they bypass the sink";
  return absl::StrCat(remote, ", or ", is_pipeline ? "run the driver" : "submit",
                      " beside the servers");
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
                      CureLines(wait.kind, is_pipeline));
}

std::string LinkText(const TimingReport& report) {
  if (!report.link.has_value()) return "";
  const LinkWait& wait = *report.link;
  if (wait.kind == LinkWait::Kind::kSubmitter) return LinkText(wait, false);
  if (wait.kind == LinkWait::Kind::kSupply) {
    return absl::StrCat(LinkVerdict(wait.kind), "The slots waited ", Short(wait.us),
                        " for tasks, whose files came at ", RateText(wait.bytes, report.elapsed_us),
                        ".\nIf that is the speed of the submitter's link, there are two cures:\n",
                        CureLines(wait.kind, false));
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
      CureLines(wait.kind, false));
}

}  // namespace fanmill
