// This library for LD_PRELOAD adds 20 ms to each sync, as a spinning disk does.
#include <sys/syscall.h>
#include <unistd.h>

namespace {

int SyncLate(long call, int fd) {
  usleep(20'000);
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
