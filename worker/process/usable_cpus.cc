#include "worker/process/usable_cpus.h"

#include <sched.h>

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <fstream>
#include <limits>

#include "lib/os/cgroup.h"

namespace fanmill {
namespace {

constexpr double kNoQuota = std::numeric_limits<double>::infinity();
constexpr int kCpusMax = 1 << 16;

double Ratio(double quota, double period) {
  return quota > 0 && period > 0 ? quota / period : kNoQuota;
}

// "max 100000" or "150000 100000".
double QuotaV2(const std::string& folder) {
  std::ifstream file(folder + "/cpu.max");
  double quota = 0, period = 0;
  return file >> quota >> period ? Ratio(quota, period) : kNoQuota;
}

// A quota of -1 is none.
double QuotaV1(const std::string& folder) {
  std::ifstream quota_file(folder + "/cpu.cfs_quota_us");
  std::ifstream period_file(folder + "/cpu.cfs_period_us");
  double quota = 0, period = 0;
  return quota_file >> quota && period_file >> period ? Ratio(quota, period) : kNoQuota;
}

int CpusInMask() {
  for (int cpus = 1024; cpus <= kCpusMax; cpus *= 2) {
    cpu_set_t* mask = CPU_ALLOC(static_cast<size_t>(cpus));
    const size_t bytes = CPU_ALLOC_SIZE(static_cast<size_t>(cpus));
    const bool known = sched_getaffinity(0, bytes, mask) == 0;
    const int allowed = known ? CPU_COUNT_S(bytes, mask) : 0;
    CPU_FREE(mask);
    if (known) return allowed;
    if (errno != EINVAL) return 1;  // EINVAL: the kernel's mask is larger
  }
  return 1;
}

}  // namespace

double CpuQuota(const std::string& memberships, const std::string& mount) {
  double least = kNoQuota;
  for (const std::string& folder : CgroupFolders(memberships, mount, "cpu")) {
    least = std::min({least, QuotaV1(folder), QuotaV2(folder)});
  }
  return least;
}

int UsableCpus() {
  const double quota = std::ceil(CpuQuota(OwnCgroups(), kCgroupMount));
  return static_cast<int>(std::max(1.0, std::min<double>(CpusInMask(), quota)));
}

}  // namespace fanmill
