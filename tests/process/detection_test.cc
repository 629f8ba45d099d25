// A worker detects its memory, its GPUs and the end of its job.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "lib/os/usable_memory.h"
#include "tests/os/temp_dir.h"
#include "worker/process/gpus.h"
#include "worker/process/slurm_step.h"

namespace fanmill {
namespace {

using GpuNames = std::vector<std::string>;

GpuNames OfferedGpus(const Variables& environment, const char* offer = nullptr) {
  Resources resources;
  EXPECT_EQ(offer == nullptr ? "" : resources.AddOffer(offer), "");
  const absl::Status status = DetectGpus(environment, resources);
  return status.ok() ? resources.items["gpu"] : GpuNames{std::string(status.message())};
}

TEST(Detection, OffersOnlyTheAssignedGpus) {  // R164
  EXPECT_EQ(OfferedGpus({}), GpuNames());
  EXPECT_EQ(OfferedGpus({"CUDA_VISIBLE_DEVICES=2, 0,2"}), GpuNames({"2", "0"}));
  EXPECT_EQ(OfferedGpus({"ROCR_VISIBLE_DEVICES=1"}), GpuNames({"1"}));
  EXPECT_EQ(OfferedGpus({"CUDA_VISIBLE_DEVICES=GPU-8f-1,MIG-4a"}),
            GpuNames({"GPU-8f-1", "MIG-4a"}));
  EXPECT_EQ(OfferedGpus({"CUDA_VISIBLE_DEVICES=0,-1,1"}), GpuNames({"0"}));
  for (const std::string none : {"", "-1", "NoDevFiles", "10000", ",", "0-3"}) {
    EXPECT_EQ(OfferedGpus({"CUDA_VISIBLE_DEVICES=" + none}), GpuNames()) << none;
  }
  EXPECT_EQ(OfferedGpus({"CUDA_VISIBLE_DEVICES=0"}, "gpu=none"), GpuNames());
  EXPECT_EQ(OfferedGpus({"CUDA_VISIBLE_DEVICES=0"}, "gpu=3"), GpuNames({"3"}));
}

TEST(Detection, LaterWorkersOfSrunOfferOnlyGpusOfTheirOwn) {  // R164
  Variables environment = {"CUDA_VISIBLE_DEVICES=1", "SLURM_LOCALID=0"};
  EXPECT_EQ(OfferedGpus(environment), GpuNames({"1"}));
  SetVariable(environment, "SLURM_LOCALID", "1");
  EXPECT_EQ(OfferedGpus(environment), GpuNames());
  SetVariable(environment, "SLURM_GPUS_PER_TASK", "1");
  EXPECT_EQ(OfferedGpus(environment), GpuNames({"1"}));
  SetVariable(environment, "SLURM_GPU_BIND", "none");
  EXPECT_EQ(OfferedGpus(environment), GpuNames());
  SetVariable(environment, "SLURMD_TRES_BIND", "gpu:per_task:1");
  EXPECT_EQ(OfferedGpus(environment), GpuNames({"1"}));
  SetVariable(environment, "SLURMD_TRES_BIND", "gpu:single:2");
  EXPECT_EQ(OfferedGpus(environment), GpuNames());
}

TEST(Detection, AsksNvidiaSmiForAuto) {  // R164
  fanmill::TempDir folder;
  const auto with = [&](const std::string& script) {
    std::ofstream(folder / "nvidia-smi") << "#!/bin/sh\n" << script << "\n";
    std::filesystem::permissions(folder / "nvidia-smi", std::filesystem::perms::owner_all);
    return OfferedGpus({"PATH=" + folder / ""}, "gpu=auto");
  };
  const auto error = [](const std::string& why) {
    return GpuNames{"--offer gpu=auto: " + why + "; list the GPUs instead, as in --offer gpu=0,1"};
  };
  EXPECT_EQ(OfferedGpus({"PATH=" + folder / ""}, "gpu=auto"),
            error("nvidia-smi: command not found"));
  EXPECT_EQ(with("echo warning >&2; echo 0; echo 1"), GpuNames({"0", "1"}));
  EXPECT_EQ(with("echo no driver; echo more; exit 9"), error("nvidia-smi failed: no driver"));
  EXPECT_EQ(with("echo 0; kill -9 $$"), error("nvidia-smi failed: 0"));
  EXPECT_EQ(with("true"), error("nvidia-smi lists no GPU"));
}

TEST(Detection, CountsTheProcessesOfSrunOnThisHost) {  // R164
  const auto on = [](const std::string& host, const std::string& list) {
    return SlurmTasksOnHost({"SLURM_NODEID=" + host, "SLURM_STEP_TASKS_PER_NODE=" + list});
  };
  EXPECT_EQ(SlurmTasksOnHost({}), 1u);
  EXPECT_EQ(on("2", "2(x3),5"), 2u);
  EXPECT_EQ(on("3", "2(x3),5"), 5u);
  EXPECT_EQ(on("4", "2(x3),5"), 1u);
  for (const char* wrong : {"", "0", "x", "(x", "-2", "2(xy)"}) EXPECT_EQ(on("0", wrong), 1u);
}

TEST(Detection, ReadsTheEndOfTheJob) {  // R168
  EXPECT_EQ(JobTimeLeft({"SLURM_JOB_END_TIME=1600"}, 1000), Seconds(600));
  EXPECT_EQ(JobTimeLeft({"SLURM_JOB_END_TIME=900"}, 1000), Seconds(0));
  EXPECT_GT(JobTimeLeft({"SLURM_JOB_END_TIME=9223372036854775807"}, 1000), Seconds(1 << 28));
  EXPECT_EQ(JobTimeLeft({"SLURM_JOB_END_TIME=soon"}, 1000), std::nullopt);
  EXPECT_EQ(JobTimeLeft({"FANMILL_JOB_END_TIME=1600"}, 1000), Seconds(600));
}

TEST(Detection, TakesTheEarlierEndOfAJobUnlessItHasPassed) {  // R168
  for (const Variables& both :
       {Variables{"FANMILL_JOB_END_TIME=1600", "SLURM_JOB_END_TIME=1200"},
        Variables{"FANMILL_JOB_END_TIME=1200", "SLURM_JOB_END_TIME=1600"}}) {
    EXPECT_EQ(JobTimeLeft(both, 1000), Seconds(200));
    EXPECT_EQ(JobTimeLeft(both, 1300), Seconds(300));
    EXPECT_EQ(JobTimeLeft(both, 1700), Seconds(0));
  }
}

TEST(Detection, TakesTheLowestLimitOfTheCgroups) {  // R164
  fanmill::TempDir mount;
  std::filesystem::create_directories(mount / "a/b");
  std::filesystem::create_directories(mount / "memory/job");
  std::ofstream(mount / "a/b/memory.max") << "max\n";
  EXPECT_EQ(CgroupMemory("0::/a/b\n", mount / ""), UINT64_MAX);
  std::ofstream(mount / "a/memory.max") << "4096\n";
  EXPECT_EQ(CgroupMemory("0::/a/b\n", mount / ""), 4096u);
  std::ofstream(mount / "a/b/memory.high") << "2048\n";
  EXPECT_EQ(CgroupMemory("0::/a/b\n", mount / ""), 2048u);
  std::ofstream(mount / "memory/memory.limit_in_bytes") << "9223372036854771712\n";
  std::ofstream(mount / "memory/job/memory.limit_in_bytes") << "8192\n";
  EXPECT_EQ(CgroupMemory("4:memory:/job\n", mount / ""), 8192u);
}

TEST(Detection, TakesTheMemoryOfTheSlurmJob) {  // R164
  setenv("SLURM_MEM_PER_NODE", "0", 1);
  setenv("SLURM_MEM_PER_CPU", "5", 1);
  setenv("SLURM_CPUS_ON_NODE", "3", 1);
  EXPECT_EQ(UsableMemory(), 15u << 20);
  setenv("SLURM_MEM_PER_GPU", "4", 1);
  setenv("SLURM_JOB_GPUS", "0,2,3", 1);
  EXPECT_EQ(UsableMemory(), 12u << 20);
  setenv("SLURM_GPUS_ON_NODE", "2", 1);
  EXPECT_EQ(UsableMemory(), 8u << 20);
  setenv("SLURM_MEM_PER_NODE", "20", 1);
  EXPECT_EQ(UsableMemory(), 20u << 20);
  for (const char* name : {"SLURM_MEM_PER_NODE", "SLURM_MEM_PER_CPU", "SLURM_CPUS_ON_NODE",
                           "SLURM_MEM_PER_GPU", "SLURM_JOB_GPUS", "SLURM_GPUS_ON_NODE"}) {
    unsetenv(name);
  }
  EXPECT_GT(UsableMemory(), 20u << 20);
}

}  // namespace
}  // namespace fanmill
