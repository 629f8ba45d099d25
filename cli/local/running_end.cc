// How a run ends: what a person is told of it, its exit code, its report.
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <string>

#include "absl/strings/str_cat.h"
#include "batch/output/hints.h"
#include "cli/local/running.h"
#include "lib/client/await.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/status_macros.h"
#include "lib/report/timing_report.h"
#include "lib/terminal/command.h"
#include "lib/terminal/progress.h"
#include "lib/terminal/stdout.h"
#include "monitor/page/html_report.h"

namespace fanmill::cli {
namespace {

void SayStopped(uint64_t ended, uint64_t read, bool is_all_read) {
  Say(absl::StrCat("stopped: ", CountText(ended, "task"), " done, ", read - std::min(ended, read),
                   " left to run", is_all_read ? "" : "; the input was not read to its end"));
}

}  // namespace

int Running::End(const Course& course, client::Cluster& control, Output& output) {
  const absl::StatusOr<Followed>& followed = course.followed;
  if (!events_.trouble().ok()) return Complain(events_.trouble());
  if (!followed.ok()) {
    TakeBackOutput();
    return Complain(followed.status());
  }
  if (followed->reader_gone) {
    if (course.signal != 0) SayStopped(tally_->Facts().done, read_, sealed_);
    return kGoneCode;
  }
  const bool may_go_on = order_.kept.has_value() && !HasWhatItWants();
  if (!followed->ended && !may_go_on) {  // what waits for its turn has no other time
    if (absl::Status rest = output.Finish(); !rest.ok()) return Complain(rest);
  }
  if (absl::Status kept = OnEnd(*followed); !kept.ok()) return Complain(kept);
  if (!order_.worker.resources.items.empty()) {  // R202
    const client::BatchStatus status = control.StatusOf(batch_).value_or(client::BatchStatus());
    for (const std::string& item : status.progress.set_aside()) Say(item);
  }
  const int code = Conclude(course);
  if (!course.sent.ok() && !cut_ && !absl::IsCancelled(course.sent)) return code;
  const int reported = Report(control, followed->ended, course.over);
  if (tally_->outputs_cut() == 0) return reported == kExitOk ? code : reported;
  return Complain(absl::UnavailableError(absl::StrCat(
      "the output of ", CountText(tally_->outputs_cut(), "task"),
      " is incomplete: it exceeded 1 GiB, or the disk is full. Use -u, free some space in ",
      options_.output.spool_directory, ", or choose another directory with --state")));
}

// The next part of the run prints again what this one prints from now on, unless the mark moves.
// It also repeats the `begun_bytes` of a task whose output is not complete.
void Running::MarkOutput(uint64_t begun_bytes) {
  marked_size_ = std::max(StdoutTarget::BytesHere(), begun_bytes) - begun_bytes;
  marked_bytes_ = StdoutBytes() - begun_bytes;
}

// If the disk of stdout's file is full, the last output there is torn. All outputs behind the mark
// would be there twice once the run is resumed.
void Running::TakeBackOutput() {
  if (!progress_.has_value() || !options_.PrintsToStdout() || options_.direct()) return;
  StdoutTarget::CutFile(marked_size_, StdoutBytes() - marked_bytes_);
}

bool Running::HasWhatItWants() {
  return events_.Happened(Events::kHalted) && tally_->halts_on_ok();
}

// The reader may have seen the end before it was known here that there are no more tasks.
absl::Status Running::OnEnd(const Followed& followed) {
  if (!followed.ended || !progress_.has_value()) return absl::OkStatus();
  if (failed_.has_value() && std::ranges::any_of(followed.hints, NeedsNewBatch)) {
    RETURN_IF_ERROR(failed_->AddLimit(kCommandLimit));
    RETURN_IF_ERROR(failed_->Flush(false));
  }
  RunProgress shown = progress_->last();
  shown.ok = followed.end.ok;
  shown.failed = followed.end.failed;
  shown.tasks = shown.ok + shown.failed;
  shown.sealed = true;
  shown.done = shown.tasks;
  shown.done_failed = shown.failed;
  shown.stdout_bytes = StdoutTarget::BytesHere();
  return progress_->Write(shown);
}

// Says how it went, and returns the exit code.
int Running::Conclude(const Course& course) {
  const Followed& followed = *course.followed;
  const client::BatchEnd& end = followed.end;
  tally_->SayHalt();
  const ProgressFacts facts = tally_->Facts();
  const uint64_t failed = followed.ended ? end.failed : facts.failed;
  if (failed > 0) {
    const uint64_t all = followed.ended ? end.ok + end.failed : facts.done;
    Say(absl::StrCat(failed, " of ", CountText(all, "task"), " failed"));
    SayFailures(followed.failures);
    const uint64_t shown = followed.failures.shown();
    if (failed > shown) {
      Say(shown > 0 ? absl::StrCat("  and ", failed - shown, " more")
                    : "  all of them failed before the run was resumed");
    }
    for (const Problem& hint : followed.hints) Say(hint.text);
  }
  if (const std::string left = followed.failures.LeftText(); !left.empty()) Say(left);
  if (const uint64_t ended = end.ok + end.failed; followed.ended && facts.done < ended) {
    return Complain(absl::DataLossError(
        absl::StrCat("the results of ", CountText(ended - facts.done, "task"),
                     " are lost: data on the disk is damaged. Run these tasks again")));
  }
  if (!followed.ended && read_ > 0 && (!HasWhatItWants() || CanRedraw())) {
    SayStopped(facts.done, read_, sealed_);
  } else if (course.summary && failed == 0 && followed.ended) {
    Say(absl::StrCat(CountText(end.ok, "task"), " in ", ClockText(facts.elapsed)));
  }
  if (!course.sent.ok() && !cut_ && !absl::IsCancelled(course.sent)) return Complain(course.sent);
  if (events_.Happened(Events::kHalted)) return HasWhatItWants() ? kExitOk : kExitCancelled;
  if (course.signal != 0 && (failed == 0 || !followed.ended)) {
    return kExitSignalBase + course.signal;
  }
  if (cut_) return cut_code_;
  if (!followed.ended) return kExitCancelled;
  return failed > 0 ? kExitTaskFailed : kExitOk;
}

int Running::Report(client::Cluster& control, bool ended, bool over) {
  if (options_.report.empty() && !report_file_.has_value()) return kExitOk;
  if (over) {
    Say("no report is available: all tasks had ended earlier, and their timing data is lost");
    return kExitOk;
  }
  const absl::StatusOr<pb::BatchReport> report = client::AwaitReport(control, batch_, ended);
  if (!report.ok()) return Complain(report.status());
  page::PageFacts facts;
  if (words_.number) facts.number = words_.number;
  facts.start_delay_s = std::chrono::duration<double>(options_.StartGap()).count();
  facts.stopped = !ended;
  facts.resumed = resumed_;
  facts.is_local = true;
  facts.halted = tally_->WhyHalted();
  facts.joblog = options_.output.joblog;
  absl::StatusOr<std::string> said;
  if (options_.report == "html") {
    said = HtmlReport(control, batch_, std::move(facts));
  } else {
    const TimingReport timing = AdvisedReport(control, *report, std::move(facts));
    said = options_.report == "text" ? ToRunText(timing) : ToJson(timing);
    if (resumed_) {
      Say("the report has the run times of all parts of this run, but the elapsed time of the last "
          "one, so its ratios are too high");
    }
  }
  if (!said.ok()) return Complain(said.status());
  if (report_file_.has_value()) {
    absl::Status written = report_file_->Append(*said);
    if (written.ok()) written = report_file_->Flush();
    return written.ok() ? kExitOk : Complain(written);
  }
  AboveProgress above;
  above.BeginLine();
  std::fputs(said->c_str(), stderr);
  return kExitOk;
}

}  // namespace fanmill::cli
