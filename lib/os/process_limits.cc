#include "lib/os/process_limits.h"

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <limits>
#include <system_error>
#include <utility>

#include "lib/core/limits.h"
#include "lib/os/cgroup.h"

namespace fanmill {
namespace {

void KeepTighter(LimitUse other, std::optional<LimitUse>& tightest) {
  if (!tightest.has_value() || other.max + tightest->used < tightest->max + other.used) {
    tightest = std::move(other);
  }
}

// The fourth field of /proc/loadavg is "RUNNABLE/ALL" (proc(5)).
uint64_t ThreadsOfMachine() {
  std::ifstream file("/proc/loadavg");
  uint64_t threads = 0;
  file.ignore(std::numeric_limits<std::streamsize>::max(), '/') >> threads;
  return threads;
}

// /proc/PID/task has two links, and one more for each thread.
uint64_t ThreadsOfUser() {
  uint64_t threads = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator each("/proc", error), end; !error && each != end;
       each.increment(error)) {
    struct stat tasks = {};
    const bool is_process =
        each->path().filename().native().find_first_not_of("0123456789") == std::string::npos;
    if (is_process && stat((each->path() / "task").c_str(), &tasks) == 0 &&
        tasks.st_uid == getuid() && tasks.st_nlink > 2) {
      threads += tasks.st_nlink - 2;
    }
  }
  return threads;
}

}  // namespace

LimitUse OpenFilesUse() {
  rlimit limit = {};
  getrlimit(RLIMIT_NOFILE, &limit);
  LimitUse use{.max = limit.rlim_cur};
  std::error_code error;
  for (std::filesystem::directory_iterator each("/proc/self/fd", error), end; !error && each != end;
       each.increment(error)) {
    ++use.used;
  }
  if (error == std::errc::too_many_files_open) use.used = use.max;
  return use;
}

std::optional<LimitUse> CgroupProcessesUse(const std::string& memberships,
                                           const std::string& mount) {
  std::optional<LimitUse> tightest;
  for (const std::string& folder : CgroupFolders(memberships, mount, "pids")) {
    LimitUse use{.cgroup = folder};
    // Without a limit, pids.max contains the word "max".
    if (std::ifstream(folder + "/pids.max") >> use.max &&
        std::ifstream(folder + "/pids.current") >> use.used) {
      KeepTighter(std::move(use), tightest);
    }
  }
  return tightest;
}

std::optional<LimitUse> ProcessesUse() {
  std::optional<LimitUse> tightest = CgroupProcessesUse(OwnCgroups(), kCgroupMount);
  rlimit limit = {};
  getrlimit(RLIMIT_NPROC, &limit);
  // The limit does not apply to root (getrlimit(2)). Counting reads all of /proc.
  if (getuid() != 0 && limit.rlim_cur / 2 < ThreadsOfMachine() + kSlotsPerWorkerMax) {
    KeepTighter({ThreadsOfUser(), limit.rlim_cur}, tightest);
  }
  return tightest;
}

}  // namespace fanmill
