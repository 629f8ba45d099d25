// The executor kills a task that uses more than its memory, and no other task.
#include <csignal>
#include <memory>
#include <string>

#include "tests/os/temp_dir.h"
#include "tests/process/executor_rig.h"

namespace fanmill {
namespace {

constexpr char kKilledLine[] = "fanmill: killed: it used more than --memory 60M\n";

class MemoryLimit : public ::testing::Test {
 protected:
  MemoryLimit() {
    rig_.grant = std::make_shared<const Grant>(Grant{.memory_bytes = 60 << 20, .items = {}});
  }

  // The script is Python. `hold(N)` returns N MiB, and `stay()` waits until the task is killed.
  TaskOutcome Run(const std::string& script) {
    pb::Spec spec =
        Marked(ExecSpec({"python3", "-S", "-c", "import os; exec(os.getenv('SCRIPT'))"}), mark_);
    spec.add_env(
        "SCRIPT=import mmap, time\ndef hold(mib): return b'x' * (mib << 20)\n"
        "def stay(): time.sleep(999)\n" +
        script);
    spec.set_cwd(folder_ / "");
    return rig_.RunOne(spec);
  }
  // Returns the task's stderr.
  std::string RunUntilKilled(const std::string& script) {
    const TaskOutcome outcome = Run(script);
    EXPECT_EQ(outcome.status, pb::SIGNALLED);
    EXPECT_EQ(outcome.code, SIGKILL);
    EXPECT_GT(outcome.peak_kib, 60u << 10);
    EXPECT_TRUE(mark_.Bearers().empty());
    return outcome.err_spill.handle == 0 ? outcome.err : rig_.ReadAll(outcome.err_spill, 1 << 16);
  }

  fanmill::TempDir folder_;
  Mark mark_;
  Rig rig_;
};

TEST_F(MemoryLimit, KillsATaskAboveItsLimitAndSparesTheNextOne) {  // R166
  EXPECT_EQ(RunUntilKilled("x = hold(80); stay()"), kKilledLine);
  EXPECT_EQ(Run("x = hold(30); time.sleep(0.5); print(1)").out, "1\n");
}

TEST_F(MemoryLimit, TheNoteIsALineOfItsOwn) {  // R166
  for (const size_t bytes : {size_t{3}, kInlineOutputBytesMax - 5}) {
    const std::string write = "os.write(2, b'e' * " + std::to_string(bytes) + "); ";
    EXPECT_EQ(RunUntilKilled(write + "x = hold(80); stay()"),
              std::string(bytes, 'e') + "\n" + kKilledLine);
  }
}

TEST_F(MemoryLimit, AddsUpTheProcessesOfATask) {  // R166
  EXPECT_EQ(RunUntilKilled("os.fork(); os.fork() or os.setsid(); x = hold(20); stay()"),
            kKilledLine);
}

TEST_F(MemoryLimit, CountsAnOrphan) {  // R166
  EXPECT_EQ(RunUntilKilled("if not os.fork():\n  if os.fork(): os._exit(0)\n"
                           "  time.sleep(0.1); x = hold(80)\nstay()"),
            kKilledLine);
}

TEST_F(MemoryLimit, CountsSharedMemory) {  // R166
  EXPECT_EQ(RunUntilKilled("x = mmap.mmap(-1, 80 << 20)\n"
                           "for _ in range(80): x.write(hold(1))\nstay()"),
            kKilledLine);
}

TEST_F(MemoryLimit, SparesATaskWhoseChildrenShareItsPages) {  // R166
  const TaskOutcome outcome =
      Run("x = hold(40); end = time.time() + 1\nwhile time.time() < end:\n"
          "  for i in range(4):\n    if not os.fork(): time.sleep(i / 200); os._exit(0)\n"
          "  os.system('true')\n  for i in range(4): os.wait()\nprint(1)");
  EXPECT_EQ(outcome.out + outcome.err, "1\n");
}

TEST_F(MemoryLimit, SparesATaskThatMapsALargeFile) {  // R166
  // The pages of a file in a memory file system count, so it maps the interpreter many times.
  const TaskOutcome outcome =
      Run("f = open('/proc/self/exe'); size = os.fstat(f.fileno()).st_size\n"
          "x = [mmap.mmap(f.fileno(), 0, mmap.MAP_SHARED | mmap.MAP_POPULATE, mmap.PROT_READ)\n"
          "     for _ in range(min(500, (200 << 20) // size))]\ntime.sleep(0.5); print(1)");
  EXPECT_EQ(outcome.out + outcome.err, "1\n");
}

}  // namespace
}  // namespace fanmill
