#include "lib/report/figures.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace fanmill {
namespace {

// Whole milliseconds, as the Guide prints them; below ten, tenths.
std::string Milliseconds(uint64_t us) {
  const double ms = static_cast<double>(us) / 1e3;
  return us >= 10'000 ? absl::StrFormat("%.0f msec", ms) : absl::StrFormat("%.1f msec", ms);
}

}  // namespace

double Percent(uint64_t part, uint64_t whole) {
  return whole == 0 ? 0 : 100.0 * static_cast<double>(part) / static_cast<double>(whole);
}

std::string Short(uint64_t us) {
  const auto value = static_cast<double>(us);
  if (us < 1000) return absl::StrFormat("%d us", us);
  if (us < 10'000) return absl::StrFormat("%.2f ms", value / 1e3);
  if (us < 1'000'000) return absl::StrFormat("%.1f ms", value / 1e3);
  if (us < 100'000'000) return absl::StrFormat("%.2f s", value / 1e6);
  return absl::StrFormat("%.0f s", value / 1e6);
}

const char* CauseWords(Cause cause) {
  switch (cause) {
    case Cause::kStarting:
      return "starting workers";
    case Cause::kWaiting:
      return "waiting for tasks";
    case Cause::kBackingOff:
      return "waiting to retry";
    case Cause::kTransferring:
      return "transferring tasks";
    case Cause::kHandling:
      return "handling tasks (overhead)";
    case Cause::kStopped:
      return "cancelled attempts";
    case Cause::kRetrying:
      return "failed attempts (retried)";
    case Cause::kOtherBatch:
      return "running other batches";
    case Cause::kTail:
      return "tail: no tasks left";
    case Cause::kDraining:
      return "draining workers";
  }
  return "";
}

std::string WorkerEventText(const v1::WorkerEvent& event) {
  switch (event.kind()) {
    case v1::WorkerEvent::JOINED:
      return "joined";
    case v1::WorkerEvent::LEFT:
      return "left";
    case v1::WorkerEvent::DIED:
      return event.death().empty() ? "died" : "died (" + event.death() + ")";
    case v1::WorkerEvent::FELL_SILENT:
      return "stopped replying";
    default:
      return "";
  }
}

std::string ExpectedLine(const TimingReport& report) {
  return absl::StrCat(
      "Total expected cost: ",
      report.expected_us.has_value() ? Milliseconds(*report.expected_us) : "not declared", "\n");
}

std::string ElapsedLine(const TimingReport& report) {
  return absl::StrCat("Total elapsed time: ", Milliseconds(report.elapsed_us),
                      report.ended ? "" : " so far", "\n");
}

}  // namespace fanmill
