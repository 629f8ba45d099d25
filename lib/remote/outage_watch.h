// OutageWatch: decides how long one request waits for its store, and reports the reason to the
// caller's watch. Its methods return FileFault::kOutage when the wait is over. R222, R224
#ifndef FANMILL_LIB_REMOTE_OUTAGE_WATCH_H_
#define FANMILL_LIB_REMOTE_OUTAGE_WATCH_H_

#include <string>

#include "absl/functional/function_ref.h"
#include "lib/os/clock.h"
#include "lib/remote/rclone.h"

namespace fanmill {

class OutageWatch {
 public:
  // kKeepsWork serves a product that would be lost otherwise. An outage then has no limit, and
  // includes the refusal of an upload by a store that has taken one before.
  enum class Patience { kNone, kUsual, kKeepsWork };

  // The references outlive it.
  OutageWatch(Rclone& rclone, const std::string& url, Patience patience, const TransferWatch& watch)
      : rclone_(rclone), url_(url), patience_(patience), watch_(watch) {}

  // Call it while the request runs. A long transfer looks like a silent store, so it now and then
  // calls `answers`, which sends a small request.
  absl::Status OnTick(absl::FunctionRef<bool(const TransferWatch&)> answers);
  // Pauses before the next try.
  absl::Status OnFailure(const std::string& cause);

 private:
  absl::Status Note(const std::string& cause);

  Rclone& rclone_;
  const std::string& url_;
  const Patience patience_;
  const TransferWatch& watch_;
  std::string why_;
  Instant heard_ = Now();
  Instant give_up_at_ = kNever;
  Duration pause_{0};
};

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_OUTAGE_WATCH_H_
