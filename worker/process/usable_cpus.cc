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

}  // namespace

std::vector<uint32_t> AffinityMask() {
  std::vector<cpu_set_t> mask(1);
  while (sched_getaffinity(0, mask.size() * sizeof(cpu_set_t), mask.data()) != 0) {
    if (errno != EINVAL || mask.size() * CPU_SETSIZE >= kCpusMax) return {};
    mask.resize(2 * mask.size());  // The kernel's mask is larger.
  }
  const size_t bytes = mask.size() * sizeof(cpu_set_t);
  const int count = CPU_COUNT_S(bytes, mask.data());
  std::vector<uint32_t> ids;
  for (uint32_t id = 0; std::ssize(ids) < count; ++id) {
    if (CPU_ISSET(id % CPU_SETSIZE, &mask[id / CPU_SETSIZE])) ids.push_back(id);
  }
  return ids;
}

std::vector<cpu_set_t> MaskOf(const std::vector<uint32_t>& ids) {
  std::vector<cpu_set_t> mask(ids.empty() ? 0 : ids.back() / CPU_SETSIZE + 1);
  for (const uint32_t id : ids) CPU_SET(id % CPU_SETSIZE, &mask[id / CPU_SETSIZE]);
  return mask;
}

double CpuQuota(const std::string& memberships, const std::string& mount) {
  double least = kNoQuota;
  for (const std::string& folder : CgroupFolders(memberships, mount, "cpu")) {
    least = std::min({least, QuotaV1(folder), QuotaV2(folder)});
  }
  return least;
}

int UsableCpus() {
  const double quota = std::ceil(CpuQuota(OwnCgroups(), kCgroupMount));
  return static_cast<int>(
      std::max(1.0, std::min(static_cast<double>(AffinityMask().size()), quota)));
}

}  // namespace fanmill
