// Runs long pieces of work on other threads.
#ifndef FANMILL_LIB_TRANSFER_PARALLEL_H_
#define FANMILL_LIB_TRANSFER_PARALLEL_H_

#include <atomic>
#include <functional>
#include <future>

#include "absl/functional/function_ref.h"
#include "lib/transfer/watch.h"

namespace fanmill {

// Calls `part` for each index below `count`, and returns the first error. Each part gets a watch
// for its own thread; only the caller's thread calls `watch`, with the hashed bytes and the outages
// of all parts. With a `threads_max` of 0, the number of CPUs decides.
absl::Status RunParts(size_t count, const TransferWatch& watch,
                      absl::FunctionRef<absl::Status(size_t, const TransferWatch&)> part,
                      size_t threads_max = 0);

// Calls `sync` for each index below `count`, many at a time. A file system serves the syncs that
// wait together with one commit.
void SyncTogether(size_t count, absl::FunctionRef<void(size_t)> sync);

// One piece of work that goes on while its owner does something else.
class Background {
 public:
  explicit Background(std::function<absl::Status(const TransferWatch&)> work);
  ~Background() { is_stopped_ = true; }  // It waits until the work has noticed that.

  bool EndsWithin(Duration time) const {
    return result_.wait_for(time) != std::future_status::timeout;
  }
  // Returns the result of the work, or the error of the watch. Call it once.
  absl::Status Await(const TransferWatch& watch);

 private:
  std::atomic<bool> is_stopped_{false};
  std::future<absl::Status> result_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_PARALLEL_H_
