#include "cli/pipeline/watcher.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "fleet/record/cluster_record.h"
#include "fleet/supervisor/drivers.h"
#include "lib/os/clock.h"
#include "lib/os/file_lock.h"
#include "lib/os/process.h"
#include "lib/terminal/progress.h"
#include "lib/terminal/stdout.h"

namespace fanmill::pipeline {
namespace {

constexpr Duration kWatchPauseMin = Millis(2);
constexpr Duration kWatchPauseMax = Millis(50);
constexpr Duration kLeavingDriverPatience = Seconds(2);
constexpr int kQuickDeathsMax = 20;
constexpr Duration kPausePerDeath = Millis(100);
constexpr Duration kLongLife = Seconds(5);
constexpr size_t kTailBytesAtOnce = 1 << 20;

}  // namespace

Watcher::Watcher(const Request& request) : request_(request) {
  FileDescriptor log(
      open(request.folder.File("log").c_str(), O_RDONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR));
  const uint64_t size = Stamp::Of(log.get()).size;
  tails_.push_back({"log", std::move(log), size});
}

Watcher::~Watcher() {
  for (size_t i = 1; i < tails_.size(); ++i) {
    if (Stamp::Of(tails_[i].file.get()).links > 0) request_.folder.Remove(tails_[i].name);
  }
}

absl::Status Watcher::AddOutputs() {
  for (const char* name : {"stdout", "stderr"}) {
    request_.folder.Remove(name);
    if (absl::Status made = request_.folder.Create(name); !made.ok()) return made;
    tails_.push_back(
        {name, FileDescriptor(open(request_.folder.File(name).c_str(), O_RDWR | O_CLOEXEC))});
    TryLock(tails_.back().file.get());
  }
  return absl::OkStatus();
}

absl::StatusOr<rows::Summary> Watcher::Await(bool resumes, Duration timeout) {
  const RunFolder& folder = request_.folder;
  cli::WatchSignals();
  const std::unique_ptr<cli::Progress> progress = ShowProgress(folder);
  const Instant began = Now();
  Instant started = began;
  for (int deaths = 0;;
       WaitFor(std::clamp((Now() - began) / 100, kWatchPauseMin, kWatchPauseMax))) {
    const bool has_driver = folder.HasDriver();
    if (absl::Status printed = PrintNews(); !printed.ok()) return printed;
    if (cli::SignalSeen() != 0) return absl::CancelledError("");
    if (has_driver && Now() - began >= timeout)
      return absl::DeadlineExceededError("the pipeline did not end in time, and continues");
    if (has_driver || Now() < started + deaths * kPausePerDeath) continue;
    // With the lock, no other process starts a driver while this one decides.
    const FileDescriptor lock(open(folder.File("lock").c_str(), O_RDWR | O_CLOEXEC));
    if (lock.get() < 0) {
      return errno == ENOENT
                 ? absl::DataLossError(
                       "the state of the run was deleted; run or submit the pipeline again")
                 : DiskError(folder.File("lock"), errno);
    }
    if (!TryLock(lock.get())) continue;
    absl::StatusOr<rows::Summary> summary = folder.ReadSummary();
    if (!summary.ok()) return summary;
    // A local run has replaced a submitted one, and could not cancel its batches. A driver does it.
    if (summary->is_local() && HasEnded(*summary) && folder.Has("batches"))
      fleet::StartDriver(request_.state, folder.path(), lock.get()).IgnoreError();
    if (HasEnded(*summary)) {
      folder.Remove("secrets");  // The driver may have been killed just before it did this.
      return summary;
    }
    const bool has_died = summary->state() == rows::Summary::RUNNING;
    deaths = Now() - started > kLongLife ? 1 : deaths + 1;
    if (!(has_died || (resumes && started == began)) || summary->is_local() ||
        !folder.Has("batches") || deaths > kQuickDeathsMax) {
      summary->set_state(rows::Summary::STOPPED);
      return summary;
    }
    if (absl::Status status = fleet::StartDriver(request_.state, folder.path(), lock.get());
        !status.ok())
      return status;
    started = Now();
  }
}

absl::Status Watcher::PrintNews() {
  for (Tail& tail : tails_) {
    for (const uint64_t size = Stamp::Of(tail.file.get()).size; tail.printed < size;) {
      std::string text(std::min(size - tail.printed, kTailBytesAtOnce), '\0');
      if (!ReadAllAt(tail.file.get(), text, tail.printed)) break;
      tail.printed += text.size();
      absl::Status written =
          tail.name == std::string_view("stdout") ? cli::WriteStdout(text) : cli::WriteStderr(text);
      if (written.ok()) written = cli::FlushStdout();
      if (!written.ok()) return written;
      // This frees the printed output. The log stays, because it is open only for reading.
      fallocate(tail.file.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, tail.printed);
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<rows::Summary> PresentSummary(const Request& request) {
  const RunFolder& folder = request.folder;
  // `fanmill down` may return a moment before the driver has stopped.
  if (folder.Has("text") && fleet::HasShutDown(request.state) &&
      folder.ReadOrder().value_or(rows::Order()).controller().empty()) {
    for (const Instant end = Now() + kLeavingDriverPatience; folder.HasDriver() && Now() < end;)
      WaitFor(kWatchPauseMin);
  }
  const bool had_driver = folder.HasDriver();
  absl::StatusOr<rows::Summary> summary = folder.ReadSummary();
  if (absl::IsNotFound(summary.status())) {
    return absl::NotFoundError(
        absl::StrCat("the pipeline ", PathText(request.shown),
                     " has no run on this machine; start one with fanmill pipeline run or submit"));
  }
  if (!summary.ok() || HasEnded(*summary) || had_driver || folder.HasDriver()) return summary;
  summary->set_state(folder.Has("cancel") ? rows::Summary::CANCELLED : rows::Summary::STOPPED);
  summary->clear_pid();
  return summary;
}

}  // namespace fanmill::pipeline
