#include "worker/files/block_shelf.h"

#include <sys/mman.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "lib/os/process.h"

namespace fanmill {
namespace {

// Small blocks need more than two for each task, because short tasks are sent in advance.
constexpr uint64_t kShelfBytes = 16 << 20;
constexpr size_t kShelfBlocks = 64;
constexpr Duration kShelfWait = Millis(20);

}  // namespace

absl::Status BlockShelf::Put(std::string_view payload, std::string_view bytes,
                             const std::function<bool()>& interrupted) {
  std::unique_lock lock(mutex_);
  while (!changed_.wait_for(lock, kShelfWait, [this] { return HasRoom(); })) {
    if (interrupted()) return absl::CancelledError("interrupted");
  }
  lock.unlock();
  auto file = std::make_shared<const FileDescriptor>(memfd_create("block", MFD_CLOEXEC));
  if (file->get() < 0 || !WriteAll(file->get(), bytes)) {
    return absl::UnavailableError("cannot keep a block in memory: " + ErrorText(errno) +
                                  "; use a smaller --block, or a lower -j");
  }
  lock.lock();
  if (blocks_.emplace(payload, Block{std::move(file), bytes.size()}).second) bytes_ += bytes.size();
  changed_.notify_all();
  return absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<const FileDescriptor>> BlockShelf::Get(std::string_view payload,
                                                                      const TransferWatch& watch) {
  std::unique_lock lock(mutex_);
  absl::Status waits;
  while (waits.ok() && !blocks_.contains(payload) && !is_closed_) {
    const auto awaited = awaited_.insert(payload);
    changed_.notify_all();
    changed_.wait_for(lock, kShelfWait, [&] { return blocks_.contains(payload) || is_closed_; });
    awaited_.erase(awaited);
    waits = watch({});
  }
  if (!waits.ok()) return waits;
  if (const auto found = blocks_.find(payload); found != blocks_.end()) return found->second.file;
  return absl::InvalidArgumentError("the task's block is missing from the input");
}

void BlockShelf::Remove(std::string_view payload) {
  std::shared_ptr<const FileDescriptor> file;  // Its memory is freed outside the lock.
  const std::lock_guard lock(mutex_);
  const auto found = blocks_.find(payload);
  if (found == blocks_.end()) return;
  file = std::move(found->second.file);
  bytes_ -= found->second.size;
  blocks_.erase(found);
  changed_.notify_all();
}

void BlockShelf::Close() {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  changed_.notify_all();
}

bool BlockShelf::HasRoom() const {
  const auto is_missing = [this](std::string_view payload) { return !blocks_.contains(payload); };
  return blocks_.size() < blocks_min_ || (bytes_ < kShelfBytes && blocks_.size() < kShelfBlocks) ||
         std::ranges::any_of(awaited_, is_missing);
}

}  // namespace fanmill
