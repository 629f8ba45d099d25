#include "slurm/sbatch/resources.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "lib/core/limits.h"
#include "lib/core/size_text.h"

namespace fanmill::slurm {
namespace {

// Each method returns 0 for an option that is absent or invalid. The reader keeps the first error.
class ResourceReader {
 public:
  explicit ResourceReader(const Options& options) : options_(options) {}

  absl::StatusOr<Resources> Read(WorkerSize least) {
    const uint64_t per_node =
        Count(options_.LaterOf("ntasks-per-node", "tasks-per-node"), "NTASKS_PER_NODE");
    const uint64_t gres = Gres();
    const uint64_t named_gpus =
        std::max({gres, Gpus("gpus", "GPUS"), Gpus("gpus-per-node", "GPUS_PER_NODE")});
    const uint64_t gpus_per_task = Gpus("gpus-per-task", "GPUS_PER_TASK");
    const uint64_t per_gpu = Count("ntasks-per-gpu", "NTASKS_PER_GPU");
    uint64_t named_tasks = options_.Has("ntasks") ? Count("ntasks") : per_node;
    if (named_tasks == 0)
      named_tasks = gpus_per_task != 0 ? named_gpus / gpus_per_task : named_gpus * per_gpu;
    Describe("NTASKS", named_tasks);
    Describe("NPROCS", named_tasks);
    const uint64_t tasks = std::max<uint64_t>(named_tasks, 1);
    CheckOneHost(tasks, per_node);

    job_.gpus = std::max(named_gpus, gpus_per_task * tasks);
    job_.gres_gpus = gres;
    if (per_gpu != 0) DivideTasksAmongGpus(named_tasks, per_gpu, per_node + gpus_per_task != 0);

    const uint64_t named_cpus = Count("cpus-per-task", "CPUS_PER_TASK");
    const uint64_t each = std::max<uint64_t>(named_cpus, 1);
    const bool overcommits = options_.Has("overcommit");
    Describe("OVERCOMMIT", overcommits ? 1 : 0);
    job_.cpus = std::max({(overcommits ? 1 : std::max(tasks, per_node)) * each, Count("mincpus"),
                          Count("cpus-per-gpu", "CPUS_PER_GPU") * job_.gpus, uint64_t{least.cpus}});
    job_.threads = named_cpus != 0 ? named_cpus : std::max<uint64_t>(job_.cpus / tasks, 1);
    Describe("CPUS_ON_NODE", job_.cpus);
    Describe("JOB_CPUS_PER_NODE", job_.cpus);
    Describe("TASKS_PER_NODE", named_tasks != 0 ? named_tasks : job_.cpus / each);

    ReadMemory();
    job_.asked_gpus = std::exchange(job_.gpus, std::max<uint64_t>(job_.gpus, least.gpus));
    Describe("GPUS_ON_NODE", job_.gpus);
    if (!status_.ok()) return status_;
    return job_;
  }

 private:
  void DivideTasksAmongGpus(uint64_t tasks, uint64_t per_gpu, bool has_rival) {
    if (job_.gpus == 0) job_.gpus = tasks / per_gpu;
    if (has_rival) {
      Refuse("ntasks-per-gpu", "neither --gpus-per-task nor --ntasks-per-node beside it");
    } else if (tasks == 0 || tasks != job_.gpus * per_gpu) {
      Refuse("ntasks-per-gpu", "--gpus beside it, or an --ntasks that gives each GPU so many");
    }
  }

  void CheckOneHost(uint64_t tasks, uint64_t per_node) {
    const std::string nodes = options_.Last("nodes").value_or("1");
    const Words ends = absl::StrSplit(nodes, absl::MaxSplits('-', 1));
    uint32_t least = 0;
    uint32_t most = 0;
    if (!absl::SimpleAtoi(ends[0], &least) || !absl::SimpleAtoi(ends.back(), &most) || least != 1 ||
        most == 0) {
      Refuse("nodes", absl::StrCat("-N 1, because ", kOneHostText));
    }
    if (per_node != 0 && tasks > per_node) {
      Refuse("ntasks", absl::StrCat("at most --ntasks-per-node, because ", kOneHostText));
    }
  }

  void ReadMemory() {
    job_.memory_mib = Mib("mem", "MEM_PER_NODE") + Mib("mem-per-cpu", "MEM_PER_CPU") * job_.cpus +
                      Mib("mem-per-gpu", "MEM_PER_GPU") * job_.gpus;
    if (options_.Has("mem") + options_.Has("mem-per-cpu") + options_.Has("mem-per-gpu") > 1) {
      status_.Update(absl::InvalidArgumentError(
          "--mem, --mem-per-cpu and --mem-per-gpu exclude each other; keep one of them"));
    }
  }

  uint64_t Count(const char* option, const char* variable = nullptr) {
    const std::optional<std::string> text = options_.Last(option);
    if (!text.has_value()) return 0;
    uint32_t count = 0;
    if (!absl::SimpleAtoi(*text, &count) || count == 0 || count > kSlotsPerWorkerMax) {
      return Refuse(option, absl::StrCat("a number from 1 to ", kSlotsPerWorkerMax));
    }
    if (variable != nullptr) Describe(variable, count);
    return count;
  }

  uint64_t Mib(const char* option, const char* variable) {
    const std::string text = absl::AsciiStrToUpper(options_.Last(option).value_or("0"));
    const std::string digits = text.substr(0, text.find_first_not_of("0123456789"));
    std::string unit = digits == text ? "M" : text.substr(digits.size());
    if (unit.ends_with('B')) unit.pop_back();
    const bool is_zero = digits.find_first_not_of('0') == std::string::npos;
    const std::optional<uint64_t> bytes = ParseSize((is_zero ? "1" : digits) + unit);
    if (digits.empty() || unit.size() != 1 || !bytes.has_value()) {
      return Refuse(option, "a whole number of MiB, or one with K, M, G or T, such as 4G");
    }
    const uint64_t mib = is_zero ? 0 : (*bytes + (1 << 20) - 1) >> 20;
    Describe(variable, mib);
    return mib;
  }

  // Reads a list of gpu[:TYPE][:COUNT].
  uint64_t Gres() {
    const std::string text = options_.Last("gres").value_or("");
    uint64_t sum = 0;
    for (const absl::string_view item : absl::StrSplit(text, ',', absl::SkipEmpty())) {
      if (absl::AsciiStrToLower(item) == "none") continue;
      const Words parts = absl::StrSplit(item, absl::MaxSplits(':', 1));
      if (parts[0] != "gpu")
        return Refuse("gres", "gpu[:TYPE][:COUNT]; Fanmill supports no other kind here");
      sum += parts.size() == 1 ? 1 : TypeAndCount("gres", parts[1]);
    }
    return sum;
  }

  // Reads a list of [TYPE:]COUNT.
  uint64_t Gpus(const char* option, const char* variable) {
    const std::optional<std::string> text = options_.Last(option);
    if (!text.has_value()) return 0;
    job_.variables[absl::StrCat("SLURM_", variable)] = *text;
    uint64_t sum = 0;
    for (const absl::string_view item : absl::StrSplit(*text, ','))
      sum += TypeAndCount(option, std::string(item));
    return sum;
  }

  uint64_t TypeAndCount(const char* option, const std::string& text) {
    Words parts = absl::StrSplit(text, absl::MaxSplits(':', 1));
    if (parts.size() == 1 && std::ranges::any_of(text, absl::ascii_isalpha))
      parts.emplace_back("1");
    if (parts.size() == 2) job_.gpu_type = parts[0];
    uint32_t count = 0;
    if (absl::SimpleAtoi(parts.back(), &count) && count <= kItemsMax) return count;
    return Refuse(option, absl::StrCat("a whole number of up to ", kItemsMax, " GPUs"));
  }

  void Describe(const char* variable, uint64_t value) {
    if (value != 0) job_.variables[absl::StrCat("SLURM_", variable)] = absl::StrCat(value);
  }

  uint64_t Refuse(const char* option, const std::string& expected) {
    status_.Update(InvalidValue(option, options_.Last(option).value_or(""), expected));
    return 0;
  }

  const Options& options_;
  Resources job_;
  absl::Status status_;
};

}  // namespace

// With "user" or "mcs", the owner's jobs still share a host.
bool IsExclusive(const Options& options) {
  const std::optional<std::string> value = options.Last("exclusive");
  return value == "" || value == "exclusive";
}

absl::StatusOr<Resources> ReadResources(const Options& options, WorkerSize least) {
  return ResourceReader(options).Read(least);
}

}  // namespace fanmill::slurm
