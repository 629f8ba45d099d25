// UploadLimit: decides how many uploads of a batch may be open before its next task has to wait.
// The limit grows while uploads wait only for round trips and syncs, which they can share. It
// shrinks when they wait for each other. R183
#ifndef FANMILL_WORKER_FILES_UPLOAD_LIMIT_H_
#define FANMILL_WORKER_FILES_UPLOAD_LIMIT_H_

#include <algorithm>
#include <cstdint>

#include "lib/core/instant.h"

namespace fanmill {

inline constexpr int kUploadRoundTripsMax = 4;     // of an upload that does not fill the link
inline constexpr uint32_t kExtraUploadsMax = 256;  // Each has a thread.
// While the open uploads have so many bytes, only the least limit applies.
inline constexpr uint64_t kExtraUploadBytesMax = 32 << 20;

class UploadLimit {
 public:
  explicit UploadLimit(uint32_t least) : least_(least) {}

  // Returns the number of further uploads that the limit allows.
  uint32_t Room() const {
    const uint32_t limit = least_ + (bytes_ < kExtraUploadBytesMax ? extra_ : 0);
    return limit - std::min(limit, open_);
  }

  void OnStart(uint64_t bytes) {
    most_open_ = std::max(most_open_, ++open_);
    bytes_ += bytes;
  }
  // `round_trip` is that of the upload's link. If it is 0, the limit does not grow.
  void OnEnd(uint64_t bytes, Duration took, Duration round_trip) {
    --open_;
    bytes_ -= bytes;
    // An upload that is quicker than the link has sent nothing.
    if (took >= round_trip) quickest_ = std::min(quickest_, took);
    const Duration prompt =
        kUploadRoundTripsMax * round_trip + std::min(kSlowdownMax * quickest_, kSyncsMax);
    if (round_trip > Duration{0} && took <= prompt) {
      extra_ = std::min({extra_ + kGrowth, kGrowth * most_open_, kExtraUploadsMax});
    } else if (extra_ > 0) {
      --extra_;
    }
  }

 private:
  static constexpr uint32_t kGrowth = 2;
  static constexpr int kSlowdownMax = 3;
  static constexpr Duration kSyncsMax = Millis(250);

  uint32_t least_;
  uint32_t extra_ = 0;
  uint32_t open_ = 0;
  uint32_t most_open_ = 0;
  uint64_t bytes_ = 0;
  Duration quickest_ = kSyncsMax;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_UPLOAD_LIMIT_H_
