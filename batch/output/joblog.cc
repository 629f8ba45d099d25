#include "batch/output/joblog.h"

#include <chrono>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "batch/output/one_line_command.h"
#include "lib/core/duration_text.h"

namespace fanmill::cli {
namespace {

constexpr int kSigTerm = 15;

std::string JoblogHeader(bool with_usage) {
  return absl::StrCat("Seq\tHost\tStarttime\tJobRuntime\tSend\tReceive\tExitval\tSignal\t",
                      with_usage ? "CpuTime\tPeakMemory\t" : "", "Command");
}

std::string UsageCells(const client::Result& result) {
  return absl::StrCat(
      result.cpu > Duration{0} ? absl::StrFormat("%.3f", InSeconds(result.cpu)) : "NA", "\t",
      result.peak_bytes > 0 ? absl::StrCat(result.peak_bytes) : "NA", "\t");
}

// What GNU parallel logs in such a case; readers of the log ask whether both are 0.
std::pair<int, int> ExitvalAndSignal(const client::Result& result) {
  if (result.ok()) return {0, 0};
  if (result.status == pb::FAILED) return {result.code, 0};
  if (result.status == pb::SIGNALLED) return {0, result.code};
  if (result.status == pb::TIMED_OUT || result.status == pb::CANCELLED) return {-1, kSigTerm};
  if (result.status == pb::NOT_STARTED) return {127, 0};  // as of a shell that finds no program
  return {-1, 0};
}

}  // namespace

Duration Joblog::SystemCalendar() {
  return std::chrono::duration_cast<Duration>(std::chrono::system_clock::now().time_since_epoch());
}

absl::StatusOr<std::unique_ptr<Joblog>> Joblog::Open(const std::string& path,
                                                     const TaskWords& words, Calendar now,
                                                     uint32_t round, bool with_usage) {
  WrittenTasks logged(round);
  bool begins = true;
  const auto on_line = [&](std::string_view line) {
    if (std::exchange(begins, false)) with_usage = line == JoblogHeader(true);
    if (uint64_t number = 0;
        absl::SimpleAtoi(std::string(line.substr(0, line.find('\t'))), &number)) {
      logged.AddLine(number);
    }
  };
  absl::StatusOr<TextFile> file = round == 0 ? TextFile::Create(path, TextFile::IfThere::kEmptyIt)
                                             : TextFile::GoOn(path, on_line);
  if (!file.ok()) return file.status();
  std::unique_ptr<Joblog> log(
      new Joblog(words, *std::move(file), std::move(logged), std::move(now), with_usage));
  absl::Status begun =
      begins ? log->file_.Append(JoblogHeader(with_usage) + "\n") : absl::OkStatus();
  if (begun.ok()) begun = log->Flush(false);
  if (!begun.ok()) return begun;
  return log;
}

absl::Status Joblog::Take(const client::Result& result, const std::string* payload) {
  if (result.part) {
    part_bytes_ += result.text.size();
    return absl::OkStatus();
  }
  const uint64_t received =
      std::exchange(part_bytes_, 0) + result.value.size() + result.out.size() + result.err.size();
  const uint64_t number = words_.NumberOf(result.task);
  if (logged_.Contains(number)) return absl::OkStatus();
  const bool estimates = result.start == Duration{0} && now_;
  const double started = InSeconds(estimates ? now_() - result.run : result.start);
  const auto [exitval, signal] = ExitvalAndSignal(result);
  const std::string host = words_.HostOf(result);
  return file_.Append(absl::StrFormat("%d\t%s\t%.3f\t%10.3f\t%d\t%d\t%d\t%d\t%s%s\n", number,
                                      host.empty() ? ":" : host, started, InSeconds(result.run),
                                      0,  // no files are sent
                                      received, exitval, signal,
                                      with_usage_ ? UsageCells(result) : "",
                                      OneLineCommand(words_.CommandOf(result, payload))));
}

}  // namespace fanmill::cli
