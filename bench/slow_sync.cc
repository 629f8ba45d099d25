// This library for LD_PRELOAD adds 20 ms to each sync, as a spinning disk does. SLOW_SYNC_MS
// sets another time. With SLOW_SYNC_WHILE, syncs are slow only while that file exists.
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>

namespace {

int SyncLate(long call, int fd) {
  const char* ms = std::getenv("SLOW_SYNC_MS");
  const char* file = std::getenv("SLOW_SYNC_WHILE");
  if (file == nullptr || access(file, F_OK) == 0) {
    usleep(static_cast<useconds_t>(1000 * (ms == nullptr ? 20 : std::strtol(ms, nullptr, 10))));
  }
  return static_cast<int>(syscall(call, fd));
}

}  // namespace

// NOLINTBEGIN: the C library has chosen the names.
#pragma GCC visibility push(default)
extern "C" int fsync(int fd) { return SyncLate(SYS_fsync, fd); }
extern "C" int fdatasync(int fd) { return SyncLate(SYS_fdatasync, fd); }
extern "C" int syncfs(int fd) noexcept { return SyncLate(SYS_syncfs, fd); }
#pragma GCC visibility pop
// NOLINTEND
