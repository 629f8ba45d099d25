#include "lib/remote/outage_watch.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "lib/os/process.h"
#include "lib/transfer/file_fault.h"

namespace fanmill {
namespace {

constexpr Duration kFirstStorePause = Millis(50);
constexpr Duration kStorePauseMax = Seconds(5);
constexpr Duration kStoreSilenceMax = Seconds(8);

}  // namespace

absl::Status OutageWatch::OnTick(absl::FunctionRef<bool(const TransferWatch&)> answers) {
  if (Now() - heard_ < kStoreSilenceMax) return watch_({.outage = why_});
  absl::Status status;
  const Instant end = Now() + kStoreSilenceMax;
  const bool has_answered = answers([&](const TransferNews&) {
    status = watch_({.outage = why_});
    return Now() < end ? status : absl::DeadlineExceededError("");
  });
  heard_ = Now();
  if (has_answered) why_.clear();
  return has_answered || !status.ok() ? status : Note("it does not answer");
}

absl::Status OutageWatch::OnFailure(const std::string& cause) {
  give_up_at_ = std::min(give_up_at_, Now() + RemotePatience());
  absl::Status status = Note(cause);
  pause_ = std::clamp(2 * pause_, kFirstStorePause, kStorePauseMax);
  for (const Instant end = Now() + pause_; status.ok() && Now() < end; WaitFor(kFirstStorePause))
    status = watch_({.outage = why_});
  heard_ = Now();
  return status;
}

absl::Status OutageWatch::Note(const std::string& cause) {
  why_ = absl::StrCat("the store of ", url_, " is not available: ", cause);
  const bool is_short =
      patience_ != Patience::kNone && rclone_.OnOutage(url_, why_) && Now() < give_up_at_;
  if (is_short || patience_ == Patience::kKeepsWork) return absl::OkStatus();
  return FileError(FileFault::kOutage,
                   why_ + "; check its address, the keys and the network, then try again");
}

}  // namespace fanmill
