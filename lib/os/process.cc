#include "lib/os/process.h"

#include <malloc.h>
#include <sys/random.h>
#include <unistd.h>

#include <cctype>
#include <chrono>
#include <climits>
#include <cstdio>
#include <cstring>
#include <fstream>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "lib/core/check.h"
#include "lib/core/printable.h"

namespace fanmill {
namespace {

// Messages come out of the heap, and it keeps so much that is free: where it gives back what a
// message had, each page of the next one has to be asked for and cleared again.
constexpr int kLargestInHeap = 4 << 20;
constexpr int kHeapKeeps = 32 << 20;

}  // namespace

// An executable that links fanmill_version has another one, which names the commit.
[[gnu::weak]] std::string Version() { return FANMILL_VERSION; }

// Messages carry the name as UTF-8. The kernel takes any bytes.
std::string HostName() {
  char name[HOST_NAME_MAX + 1] = {};
  if (gethostname(name, sizeof name) != 0) return "unknown";
  return Printable(name, HOST_NAME_MAX);
}

uint64_t RandomId() {
  uint64_t id = 0;
  while (id == 0) FANMILL_CHECK(getrandom(&id, sizeof id, 0) == sizeof id);
  return id;
}

// The first 16 digits of a UUID, which is random.
uint64_t BootId() {
  std::ifstream file("/proc/sys/kernel/random/boot_id");
  std::string text;
  std::getline(file, text);
  std::erase(text, '-');
  uint64_t id = 0;
  return absl::SimpleHexAtoi(text.substr(0, 16), &id) ? id : 0;
}

void WaitFor(Duration duration) { std::this_thread::sleep_for(duration); }

const rlimit& OriginalFileLimit() {
  static const rlimit original = [] {
    rlimit limit = {};
    FANMILL_CHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    return limit;
  }();
  return original;
}

uint64_t RaiseFileLimit() {
  rlimit raised = OriginalFileLimit();
  raised.rlim_cur = raised.rlim_max;
  const bool is_raised = setrlimit(RLIMIT_NOFILE, &raised) == 0;
  return is_raised ? raised.rlim_cur : OriginalFileLimit().rlim_cur;
}

absl::Status RaiseFileLimitForTasks(uint32_t slots, uint32_t files_each) {
  constexpr uint64_t kOwn = 144;  // sockets, journals, threads' events, with some to spare
  const uint64_t needed = kOwn + uint64_t{files_each} * slots;
  const uint64_t limit = RaiseFileLimit();
  if (limit >= needed) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      "the limit of ", limit, " open files is too low: ", slots,
      slots == 1 ? " slot needs " : " slots need ", needed, "; raise the hard limit (ulimit -Hn)",
      slots == 1 ? "" : ", or use fewer slots"));
}

void ShareOneHeap() {
  mallopt(M_ARENA_MAX, 1);
  mallopt(M_MMAP_THRESHOLD, kLargestInHeap);
  mallopt(M_TRIM_THRESHOLD, kHeapKeeps);
}

std::string ErrorText(int error) {
  std::string text = std::strerror(error);
  if (text.size() > 1 && std::islower(static_cast<unsigned char>(text[1])) != 0) {
    text[0] = static_cast<char>(std::tolower(static_cast<unsigned char>(text[0])));
  }
  return text;
}

ExitWatchdog::ExitWatchdog(int exit_code, Duration patience)
    : thread_([this, exit_code, patience] {
        std::unique_lock lock(mutex_);
        if (changed_.wait_for(lock, patience, [this] { return over_; })) return;
        std::fputs("fanmill: the sockets did not close in time; exiting anyway\n", stderr);
        _exit(exit_code);
      }) {}

ExitWatchdog::~ExitWatchdog() {
  {
    std::lock_guard lock(mutex_);
    over_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

}  // namespace fanmill
