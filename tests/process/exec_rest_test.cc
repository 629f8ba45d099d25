// What a task still runs in its group when its first process has ended.
#include <signal.h>
#include <unistd.h>

#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "tests/process/executor_rig.h"

namespace fanmill {
namespace {

constexpr uint64_t kHourUs = 3'600'000'000;

pb::Spec Graced(pb::Spec spec, uint64_t grace_us) {
  spec.set_grace_us(grace_us);
  return spec;
}

TEST(ExecRest, MayWriteItsEndWithinTheGrace) {
  Rig rig;
  const std::string file = testing::TempDir() + "/rest." + std::to_string(getpid());
  const TaskOutcome outcome = rig.RunOne(
      Graced(ScriptSpec("(sleep 0.05; echo late; exec >&- 2>&-; sleep 0.05; echo end > " + file +
                        ") & echo first; exit 7"),
             kHourUs));
  EXPECT_EQ(outcome.status, pb::FAILED);
  EXPECT_EQ(outcome.code, 7);
  EXPECT_EQ(outcome.out, "first\nlate\n");
  EXPECT_EQ(outcome.err, "");
  std::ifstream written(file);
  EXPECT_EQ(std::string(std::istreambuf_iterator<char>(written), {}), "end\n")
      << "also when it had closed its output before";
  EXPECT_EQ(unlink(file.c_str()), 0);
}

TEST(ExecRest, IsKilledAfterTheGraceAndTheTaskSaysSo) {
  Rig rig;
  const Mark mark;
  const TaskOutcome outcome =
      rig.RunOne(Graced(Marked(ScriptSpec("sleep 1000 & until grep -aq ^sleep /proc/$!/cmdline; do "
                                          ":; done; echo first"),
                               mark),
                        50'000));
  EXPECT_EQ(outcome.status, pb::OK);
  EXPECT_EQ(outcome.out, "first\n");
  EXPECT_NE(outcome.err.find("left processes in the background, which were killed after --grace: "
                             "sleep 1000."),
            std::string::npos)
      << outcome.err;
  EXPECT_GE(outcome.run, Millis(50));
  EXPECT_TRUE(WaitUntil([&] { return mark.Bearers().empty(); }));
  EXPECT_EQ(rig.RunOne(ScriptSpec("echo next >&2")).err, "next\n") << "it says nothing of that";
}

TEST(ExecRest, IsSpokenOfBehindALongStderrToo) {
  Rig rig;
  const TaskOutcome outcome =
      rig.RunOne(Graced(ScriptSpec("sleep 1000 & head -c 100000 /dev/zero >&2"), 50'000));
  const std::string err = rig.ReadAll(outcome.err_spill, 65536);
  EXPECT_EQ(err.substr(0, 100'000), std::string(100'000, '\0'));
  EXPECT_EQ(err.substr(100'000).find("\nfanmill: this task left processes in the background"), 0u);
}

TEST(ExecRest, IsNotSpokenOfWhereStderrIsFull) {
  ExecutorOptions options = Rig::DefaultOptions();
  options.output_bytes_max = 100'000;
  Rig rig(1, options);
  const TaskOutcome outcome =
      rig.RunOne(Graced(ScriptSpec("sleep 1000 & head -c 100000 /dev/zero >&2"), 50'000));
  EXPECT_EQ(outcome.err_spill.size, 100'000u) << "a sink takes no more";
}

TEST(ExecRest, WithoutAGraceIsKilledAtOnce) {
  Rig rig;
  const Mark mark;
  EXPECT_EQ(rig.RunOne(Graced(Marked(ScriptSpec("sleep 1000 & :"), mark), 0)).err, "");
  EXPECT_TRUE(WaitUntil([&] { return mark.Bearers().empty(); }));
}

// The task in hand has an end by then; the next one never begins.
TEST(ExecRest, ACancelEndsItAtOnce) {
  Rig rig;
  const Mark mark;
  rig.Run(0, 1, Graced(Marked(ScriptSpec("sleep 1000 & kill -9 $$"), mark), kHourUs), {{"a", "b"}});
  const auto first_has_ended = [&] {
    const std::vector<SlotEntry> started = rig.table.Started();
    return !started.empty() && started[0].pid > 0 && kill(started[0].pid, 0) != 0;
  };
  ASSERT_TRUE(WaitUntil(first_has_ended));
  rig.Stop(1, false);
  ASSERT_TRUE(rig.AwaitIdle());
  EXPECT_EQ(rig.ended.at(0).status, pb::CANCELLED);
  EXPECT_EQ(rig.ended.at(1).status, pb::CANCELLED);
  EXPECT_TRUE(mark.Bearers().empty());
}

// The job's script ends at SIGTERM. Its step ignores that signal, and runs `then` after that end.
pb::Spec JobWithStep(const std::string& then, uint64_t grace_us) {
  pb::Spec spec = ScriptSpec(
      "(trap '' TERM; echo up; while test -e /proc/$$; do sleep 0.01; done; " + then + ") & wait");
  spec.mutable_job();
  return Graced(spec, grace_us);
}

bool AwaitJobOutput(Rig& rig, const std::string& text) {
  pb::OutputRequest request;
  request.set_batch(1);
  request.set_task(1000);
  return WaitUntil([&] { return rig.Peek(0, request).stdout_bytes() == text; });
}

TEST(ExecRest, AStepOutlivesTheScriptOfAJobThatHasTimedOut) {
  Rig rig;
  pb::Spec spec = JobWithStep("echo saved", kHourUs);
  TaskOutcome outcome;
  // On a busy machine, the timeout may come before the step.
  for (uint64_t limit_us = 50'000; !outcome.out.starts_with("up"); limit_us *= 2) {
    spec.set_timeout_us(limit_us);
    outcome = rig.RunOne(spec);
    ASSERT_EQ(outcome.status, pb::TIMED_OUT);
  }
  EXPECT_EQ(outcome.out, "up\nsaved\n");
}

TEST(ExecRest, AStepOfACancelledJobEndsWithTheGraceOrAKill) {
  for (const bool kills : {false, true}) {
    Rig rig;
    const Mark mark;
    rig.Run(0, 1, Marked(JobWithStep("echo alone; sleep 1000", kills ? kHourUs : 50'000), mark));
    ASSERT_TRUE(AwaitJobOutput(rig, "up\n"));
    rig.Stop(1, false);
    if (kills) {
      ASSERT_TRUE(AwaitJobOutput(rig, "up\nalone\n"));
      rig.Stop(1, true);
    }
    ASSERT_TRUE(rig.AwaitIdle());
    EXPECT_EQ(rig.ended.at(0).status, pb::CANCELLED);
    EXPECT_TRUE(mark.Bearers().empty());
  }
}

}  // namespace
}  // namespace fanmill
