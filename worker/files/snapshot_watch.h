// The uploads of all snapshots share their first fields, and the limits of their patience.
#ifndef FANMILL_WORKER_FILES_SNAPSHOT_WATCH_H_
#define FANMILL_WORKER_FILES_SNAPSHOT_WATCH_H_

#include <algorithm>
#include <functional>
#include <utility>

#include "lib/core/local.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/transfer/watch.h"

namespace fanmill {

inline uint64_t UnixNowUs() { return (Now().time_since_epoch() + UnixOffset()).count(); }

inline pb::Snapshot SnapshotOf(const TaskToRun& task, pb::Snapshot::Kind kind) {
  pb::Snapshot snapshot;
  snapshot.set_kind(kind);
  snapshot.set_chunk(task.chunk);
  snapshot.set_task(task.task);
  snapshot.set_number(task.number);
  snapshot.set_attempt(task.attempt);
  snapshot.set_host(HostName());
  snapshot.set_taken_unix_us(UnixNowUs());
  return snapshot;
}

// Ends an upload if the sink stays full, or is silent for longer than `silence_max` returns. A
// negative value ends it at once. A slow link never does.
inline TransferWatch SnapshotWatch(std::function<Duration()> silence_max) {
  return
      [silence_max = std::move(silence_max), refused = kNever](const TransferNews& news) mutable {
        constexpr Duration kFullMax = Seconds(10);
        // A run takes any other error for a fault of its target.
        if (silence_max() < Duration{0}) return absl::CancelledError("stopped");
        if (news.moved > 0) refused = kNever;
        if (!news.no_room.empty()) refused = std::min(refused, Now());
        if (!news.no_room.empty() && Now() >= refused + std::min(kFullMax, silence_max()))
          return absl::ResourceExhaustedError(std::string(news.no_room));
        if (!news.outage.empty()) return absl::UnavailableError(std::string(news.outage));
        return news.silence > silence_max() ? absl::UnavailableError("the sink does not answer")
                                            : absl::OkStatus();
      };
}

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_SNAPSHOT_WATCH_H_
