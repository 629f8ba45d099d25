// BlockShelf: the blocks of `fanmill run --pipe` between the input and their tasks, in memory
// files. A task's payload names its block. Thread-safe.
#ifndef FANMILL_WORKER_FILES_BLOCK_SHELF_H_
#define FANMILL_WORKER_FILES_BLOCK_SHELF_H_

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "lib/os/file.h"
#include "lib/transfer/watch.h"

namespace fanmill {

class BlockShelf {
 public:
  // It is full when it has two blocks for each task that may run, and some megabytes.
  explicit BlockShelf(uint32_t tasks_at_once) : blocks_min_(2 * size_t{tasks_at_once}) {}

  // Waits while the shelf is full, unless a task waits for a missing block. Returns kCancelled once
  // `interrupted` returns true.
  absl::Status Put(std::string_view payload, std::string_view bytes,
                   const std::function<bool()>& interrupted);
  // Waits for the block, which stays on the shelf.
  absl::StatusOr<std::shared_ptr<const FileDescriptor>> Get(std::string_view payload,
                                                            const TransferWatch& watch);
  void Remove(std::string_view payload);
  // No further block will come, so Get fails for a missing one.
  void Close();

 private:
  struct Block {
    std::shared_ptr<const FileDescriptor> file;
    uint64_t size;
  };

  bool HasRoom() const;

  const size_t blocks_min_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<std::string, Block, std::less<>> blocks_;
  std::multiset<std::string_view> awaited_;
  uint64_t bytes_ = 0;
  bool is_closed_ = false;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_BLOCK_SHELF_H_
