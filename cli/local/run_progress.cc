#include "cli/local/run_progress.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string_view>

#include "batch/output/text_file.h"
#include "lib/journal/crc32c.h"

namespace fanmill::cli {
namespace {

// Apart, so that one that is torn never tears the other.
constexpr off_t kSlotBytes = 4096;

struct Slot {
  uint64_t written = 0;
  uint64_t batch = 0, cursor = 0, beyond = 0, turn = 0, ok = 0, failed = 0, tasks = 0, sealed = 0;
  uint64_t done = 0, done_failed = 0, stdout_bytes = 0;
  uint64_t sum = 0;
};
// The first version had fewer fields: its sum stands where the next one begins.
constexpr size_t kFirstBytes = offsetof(Slot, done);

uint64_t SumOf(const Slot& slot, size_t bytes) {
  return Crc32c({reinterpret_cast<const char*>(&slot), bytes});
}

// False: it is torn, or none.
bool Complete(Slot& slot) {
  if (slot.sum == SumOf(slot, offsetof(Slot, sum))) return true;
  if (slot.done != SumOf(slot, kFirstBytes)) return false;
  slot.done = slot.ok + slot.failed;
  slot.done_failed = slot.failed;
  slot.stdout_bytes = 0;
  return true;
}

}  // namespace

absl::StatusOr<ProgressFile> ProgressFile::Open(const std::string& path, bool synced) {
  FileDescriptor file(open(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (file.get() < 0) return CouldNotWrite(path, errno);
  ProgressFile progress(path, std::move(file), synced);
  progress.Read();
  return progress;
}

void ProgressFile::Read() {
  for (int i = 0; i < 2; ++i) {
    Slot slot;
    if (pread(file_.get(), &slot, sizeof slot, i * kSlotBytes) <= 0) continue;
    if (!Complete(slot) || slot.written <= written_) continue;
    written_ = slot.written;
    last_ = {.batch = slot.batch,
             .place = {slot.cursor, slot.beyond},
             .turn = slot.turn,
             .ok = slot.ok,
             .failed = slot.failed,
             .tasks = slot.tasks,
             .sealed = slot.sealed != 0,
             .done = slot.done,
             .done_failed = slot.done_failed,
             .stdout_bytes = slot.stdout_bytes};
  }
}

absl::Status ProgressFile::Write(const RunProgress& progress) {
  Slot slot;
  slot.written = ++written_;
  slot.batch = progress.batch;
  slot.cursor = progress.place.cursor;
  slot.beyond = progress.place.beyond;
  slot.turn = progress.turn;
  slot.ok = progress.ok;
  slot.failed = progress.failed;
  slot.tasks = progress.tasks;
  slot.sealed = progress.sealed ? 1 : 0;
  slot.done = progress.done;
  slot.done_failed = progress.done_failed;
  slot.stdout_bytes = progress.stdout_bytes;
  slot.sum = SumOf(slot, offsetof(Slot, sum));
  const off_t at = static_cast<off_t>(written_ % 2) * kSlotBytes;
  if (pwrite(file_.get(), &slot, sizeof slot, at) != sizeof slot ||
      (synced_ && fdatasync(file_.get()) != 0)) {
    return CouldNotWrite(path_, errno);
  }
  last_ = progress;
  return absl::OkStatus();
}

}  // namespace fanmill::cli
