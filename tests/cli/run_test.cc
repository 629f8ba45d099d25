// fanmill run: a batch on this machine, from its values to its exit code, by the real executable.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include <csignal>
#include <fstream>
#include <optional>

#include "lib/os/file.h"
#include "lib/os/kin.h"
#include "tests/cli/run_fixture.h"

namespace fanmill {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;

// Again and again, as somebody does who wants more than the last one did.
bool SignalUntilItSays(RunningCommand& run, int number, const std::string& words) {
  return WaitUntil([&] {
    run.process().Signal(number);
    return run.Err().find(words) != std::string::npos;
  });
}

TEST_F(Run, PrintsWhatTheTasksWroteAndNothingElse) {
  const Finished run = Of({"-j1", "echo", "hello"}, "a b\nc\n");
  EXPECT_EQ(run.exit_code, 0);
  EXPECT_EQ(run.out, "hello a b\nhello c\n");
  EXPECT_THAT(run.err, IsEmpty());
}

TEST_F(Run, KeepsTheOrderWhenAsked) {
  const Finished run =
      Of({"-k", "-j3", "--shell", "sleep 0.{}; echo {}", ":::", "3", "2", "1", "0"});
  EXPECT_EQ(run.out, "3\n2\n1\n0\n");
}

TEST_F(Run, PrintsEachTasksStdoutThenItsStderrWhole) {
  const Finished run = Of({"-j2", "--shell", "echo out-{} 1; echo err-{} >&2", ":::", "x"});
  EXPECT_EQ(run.out, "out-x 1\n");
  EXPECT_EQ(run.err, "err-x\n");
}

TEST_F(Run, TakesEachLineAsACommandWhenThereIsNone) {
  const Finished run = Of({"-k"}, "echo \"a  b\" | tr a c\nexit 7\n");
  EXPECT_EQ(run.exit_code, 1);
  EXPECT_EQ(run.out, "c  b\n");
  EXPECT_THAT(run.err, AllOf(HasSubstr("1 of 2 tasks failed"), HasSubstr("exit code 7")));
}

TEST_F(Run, FindsAMissingProgramBeforeTheFirstTask) {
  const Finished run = Of({"no-such-program-of-any-name", ":::", "a", "b"});
  EXPECT_EQ(run.exit_code, 2);
  EXPECT_THAT(run.err, AllOf(HasSubstr("no-such-program-of-any-name"), Not(HasSubstr("tasks"))));
}

TEST_F(Run, HasNothingToDoWithoutTasks) {
  const Finished run = Of({"false"}, "");
  EXPECT_EQ(run.exit_code, 0);
  EXPECT_THAT(run.out, IsEmpty());
  EXPECT_THAT(run.err, IsEmpty());
}

TEST_F(Run, TellsWhichTasksFailedAndHowToRunThemAgain) {
  const Finished run = Of({"--shell", "exit {}", ":::", "0", "3", "3"});
  EXPECT_EQ(run.exit_code, 1);
  EXPECT_THAT(run.err, AllOf(HasSubstr("2 of 3 tasks failed"), HasSubstr("tasks 2, 3: exit code 3"),
                             HasSubstr("sh -c 'exit 3'")));
}

TEST_F(Run, EndsInPeaceAtTheFirstFailureWhenToldSo) {
  const std::string go = folder_ + "/go";
  RunningCommand run = Start({"-j2", "--halt", "soon,fail=1", "--shell",
                              "cd " + folder_ +
                                  "; echo > began-{}; until [ -e began-2 ]; do sleep 0.01; done; "
                                  "test {} != 1 || exit 1; until [ -e go ]; do sleep 0.01; done; "
                                  "echo ended {}",
                              ":::", "1", "2", "3"});
  ASSERT_TRUE(WaitUntil([&run] {
    return run.Err().find("--halt: 1 task failed; finishing the running tasks") !=
           std::string::npos;
  })) << run.Err();
  std::ofstream(go) << "go";
  const Finished halted = run.Wait();
  EXPECT_EQ(halted.exit_code, 3);
  EXPECT_EQ(halted.out, "ended 2\n");
  EXPECT_FALSE(Exists("began-3"));
}

TEST_F(Run, BeginsNothingAfterTheFailureAtWhichItHalts) {
  for (const char* how : {"soon,fail=2", "now,fail=2"}) {
    const Finished run = Of({"-k", "-j1", "--halt", how, "--shell", "echo {}; exit $(({#} % 2))",
                             ":::", "a", "b", "c", "d", "e", "f"});
    EXPECT_EQ(run.exit_code, 3);
    EXPECT_EQ(run.out, "a\nb\nc\n") << how;
    EXPECT_THAT(run.err, HasSubstr("2 of 3 tasks failed"));
  }
}

// The halt races with the seal of the batch. Many runs at once give both orders.
TEST_F(Run, EndsItsBatchIfTheLastTaskHaltsIt) {
  for (int round = 0; round < 5; ++round) {
    std::vector<RunningCommand> runs;
    for (int run = 0; run < 12; ++run) {
      runs.push_back(Start({"-j1", "--halt", "soon,fail=1", "false", ":::", "a"}));
    }
    for (RunningCommand& run : runs) {
      const Finished halted = run.Wait();
      EXPECT_EQ(halted.exit_code, 3);
      EXPECT_THAT(halted.err, AllOf(HasSubstr("to run the failed"), Not(HasSubstr("stopped"))));
    }
  }
}

TEST_F(Run, KillsWhatRunsAtTheFirstSuccessWhenToldSo) {
  const Finished run =
      Of({"-j2", "--halt", "now,success=1", "--shell",
          "if [ {} = quick ]; then exit 0; fi; sleep 1000", ":::", "slow", "quick"});
  EXPECT_EQ(run.exit_code, 0) << "what was wanted is there";
  EXPECT_EQ(run.err, "");
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(Run, PrintsWhatWasFoundThoughItsTurnNeverComes) {
  const Finished run =
      Of({"-k", "-j2", "--halt", "now,success=1", "--shell",
          "if [ {} = quick ]; then echo found; exit 0; fi; sleep 1000", ":::", "slow", "quick"});
  EXPECT_EQ(run.exit_code, 0);
  EXPECT_EQ(run.out, "found\n");
}

TEST_F(Run, SaysNothingInAPipeOfTasksThatAreTriedAgain) {
  const Finished run =
      Of({"--retries", "1", "--retry-delay", "2s", "--shell",
          "[ -e " + folder_ + "/{} ] || { touch " + folder_ + "/{}; exit 1; }", ":::", "a"});
  EXPECT_EQ(run.exit_code, 0);
  EXPECT_THAT(run.err, IsEmpty());
}

TEST_F(Run, LetsWhatRunsEndAtTheFirstSignalAndBeginsNothingMore) {
  const std::string go = folder_ + "/go";
  RunningCommand run = Start({"-j1", "--shell",
                              "echo > " + folder_ + "/began-{}; until [ -e " + go +
                                  " ]; do sleep 0.01; done; echo ended {}",
                              ":::", "1", "2"});
  ASSERT_TRUE(WaitUntil([this] { return Exists("began-1"); })) << run.Err();
  run.process().Signal(SIGINT);
  ASSERT_TRUE(WaitUntil([&run] {
    return run.Err().find("finishing 1 task; press Ctrl-C again to kill it") != std::string::npos;
  })) << run.Err();
  std::ofstream(go) << "go";
  const Finished finished = run.Wait();
  EXPECT_EQ(finished.exit_code, 128 + SIGINT);
  EXPECT_EQ(finished.out, "ended 1\n");
  EXPECT_FALSE(Exists("began-2"));
}

TEST_F(Run, TakesSignalsThatComeTogetherForOne) {
  const std::string go = folder_ + "/go";
  RunningCommand run = Start(
      {"-j1", "--shell",
       "echo > " + folder_ + "/began; until [ -e " + go + " ]; do sleep 0.01; done; echo ended {}",
       ":::", "1"});
  ASSERT_TRUE(WaitUntil([this] { return Exists("began"); })) << run.Err();
  for (const int number : {SIGINT, SIGHUP}) run.process().Signal(number);
  ASSERT_TRUE(WaitUntil([&run] { return run.Err().find("finishing") != std::string::npos; }));
  std::ofstream(go) << "go";
  const Finished finished = run.Wait();
  EXPECT_EQ(finished.out, "ended 1\n");
  EXPECT_GT(finished.exit_code, 128) << "of one of them, though all had ended: a loop goes on else";
}

TEST_F(Run, KillsAtTheSecondSignal) {
  RunningCommand run =
      Start({"-j1", "--shell", "echo > " + folder_ + "/began; sleep 1000 #", ":::", "1"});
  ASSERT_TRUE(WaitUntil([this] { return Exists("began"); })) << run.Err();
  ASSERT_TRUE(SignalUntilItSays(run, SIGHUP, "killing"));
  EXPECT_EQ(run.Wait().exit_code, 128 + SIGHUP);
}

// `timeout`, systemd and their like ask once.
TEST_F(Run, KillsAtTheFirstSigterm) {
  RunningCommand run =
      Start({"-j1", "--shell", "echo > " + folder_ + "/began; sleep 1000 #", ":::", "1"});
  ASSERT_TRUE(WaitUntil([this] { return Exists("began"); })) << run.Err();
  run.process().Signal(SIGTERM);
  const Finished finished = run.Wait();
  EXPECT_EQ(finished.exit_code, 128 + SIGTERM);
  EXPECT_THAT(finished.err, AllOf(HasSubstr("killing 1 task"), Not(HasSubstr("finishing"))));
}

// What nobody reads is kept, to go on with.
TEST_F(Run, EndsAtTheSecondSignalWhereNothingIsLeftToKill) {
  const std::string pipe = folder_ + "/pipe";
  ASSERT_EQ(mkfifo(pipe.c_str(), 0600), 0);
  const std::string task = "yes | head -c 300000; echo > " + folder_ + "/ended #";
  RunningCommand run =
      StartCommand({"/bin/sh", "-c", "exec \"$0\" run --shell \"$1\" ::: 1 > \"$2\"",
                    Executable("fanmill"), task, pipe},
                   folder_ + "/unread", "");
  const int outputs = open(pipe.c_str(), O_RDONLY | O_CLOEXEC);
  ASSERT_TRUE(WaitUntil([this] { return Exists("ended"); })) << run.Err();
  EXPECT_TRUE(SignalUntilItSays(run, SIGINT, "to resume: "));
  const Finished finished = run.Wait();
  close(outputs);
  EXPECT_EQ(finished.exit_code, 128 + SIGINT);
  EXPECT_THAT(finished.err, Not(HasSubstr("killing")));
}

// As `| tee`, which the same Ctrl-C kills: the run meets that before it hears of the signal.
TEST_F(Run, IsKeptWhereItsReaderDiedOfTheSameSignal) {
  const std::string pipe = folder_ + "/pipe";
  ASSERT_EQ(mkfifo(pipe.c_str(), 0600), 0);
  std::optional<FileDescriptor> reader(open(pipe.c_str(), O_RDWR | O_CLOEXEC));
  const std::string task =
      "cd " + folder_ + "; echo > began; until test -e go; do sleep 0.02; done; echo out #";
  RunningCommand run =
      StartCommand({"/bin/sh", "-c", "exec \"$0\" run --shell \"$1\" ::: 1 2 3 > \"$2\"",
                    Executable("fanmill"), task, pipe},
                   folder_ + "/piped", "");
  ASSERT_TRUE(WaitUntil([this] { return Exists("began"); })) << run.Err();
  std::vector<pid_t> kin;  // the inner guardian, the working child, its tasks
  WalkKin(run.process().pid(), [&kin](const Kin& each) { kin.push_back(each.pid); });
  ASSERT_GT(kin.size(), 2u);
  kill(kin[0], SIGSTOP);  // the signal comes no further
  run.process().Signal(SIGINT);
  reader.reset();
  std::ofstream(folder_ + "/go").close();
  ASSERT_TRUE(WaitUntil([&kin] { return StatOf(kin[1]).IsDead(); }));
  kill(kin[0], SIGCONT);
  const Finished finished = run.Wait();
  EXPECT_EQ(finished.exit_code, 128 + SIGINT);
  EXPECT_THAT(finished.err, HasSubstr("to resume: fanmill continue 1"));
}

TEST_F(Run, KillsAtOnceWhenToldToQuit) {
  RunningCommand run =
      Start({"-j1", "--shell", "echo > " + folder_ + "/began; exec sleep 1000", ":::", "1", "2"});
  ASSERT_TRUE(WaitUntil([this] { return Exists("began"); })) << run.Err();
  run.process().Signal(SIGQUIT);
  const Finished finished = run.Wait();
  EXPECT_EQ(finished.exit_code, 128 + SIGQUIT);
  EXPECT_THAT(finished.err, AllOf(HasSubstr("killing 1 task"), Not(HasSubstr("finishing"))));
}

TEST_F(Run, WaitsForNoGraceAtTheThirdSignal) {
  RunningCommand run = Start(
      {"-j1", "--grace", "1h", "--shell",
       "trap '' TERM; echo > " + folder_ + "/began; while :; do sleep 1; done #", ":::", "1"});
  ASSERT_TRUE(WaitUntil([this] { return Exists("began"); })) << run.Err();
  ASSERT_TRUE(SignalUntilItSays(run, SIGINT, "killing"));
  ASSERT_TRUE(WaitUntil([&run] {
    run.process().Signal(SIGINT);
    return !run.process().Running();
  }));
  EXPECT_EQ(run.process().exit_code(), 128 + SIGINT);
}

TEST_F(Run, LeavesNoProcessWhenItIsKilled) {
  RunningCommand run =
      Start({"-j2", "--shell", "setsid sleep 1000 & echo > " + folder_ + "/began; sleep 1000 #",
             ":::", "1"});
  ASSERT_TRUE(WaitUntil([this] { return Exists("began"); })) << run.Err();
  run.process().Signal(SIGKILL);
  run.Wait();  // the rest is looked at as in every test
  EXPECT_TRUE(WaitUntil([&run] {
    return run.Err().find("to resume: fanmill continue 1") != std::string::npos;
  })) << "by its guardian: "
      << run.Err();
}

TEST_F(Run, SaysWhatRanWhenATaskKillsIt) {
  const Finished run = Of({"-j2", "--shell",
                           "echo > " + folder_ + "/began{}; while [ {} = 2 ]; do if [ -e " +
                               folder_ + "/began1 ]; then kill -9 $PPID; fi; done; sleep 1000",
                           ":::", "1", "2"});
  EXPECT_EQ(run.exit_code, 128 + SIGKILL);
  EXPECT_THAT(run.out, IsEmpty());
  EXPECT_THAT(run.err, HasSubstr("fanmill: killed by signal 9 (SIGKILL) while tasks 1, 2 were "
                                 "running (by a task, "));
  EXPECT_THAT(run.err, HasSubstr("all processes of the tasks were cleaned up"));
}

TEST_F(Run, NamesNoKillerWhenItCrashes) {
  const Finished run = Of({"--shell", "kill -ABRT $PPID; sleep 1000 #", ":::", "1"});
  EXPECT_EQ(run.exit_code, 128 + SIGABRT);
  EXPECT_THAT(run.err, HasSubstr("fanmill: killed by signal 6 (SIGABRT) while task 1 was running; "
                                 "all processes of the tasks were cleaned up"));
}

TEST_F(Run, EndsQuietlyWhenNobodyReads) {
  for (const std::string how : {"", "-u ", "--line-buffer "}) {
    const Finished piped = StartCommand({"/bin/sh", "-c",
                                         "{ yes | " + Executable("fanmill") + " run " + how +
                                             "echo; echo $? >" + folder_ + "/code; } | head -n1"},
                                        folder_ + "/piped", "")
                               .Wait();
    EXPECT_EQ(piped.out, "y\n") << how;
    EXPECT_THAT(piped.err, IsEmpty()) << how;
    EXPECT_EQ(TextOf("code"), std::to_string(128 + SIGPIPE) + "\n") << how;
  }
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(Run, WritesResultsIntoADirectory) {
  const Finished run = Of({"--results", folder_ + "/out", "echo", ":::", "a", "b"});
  EXPECT_EQ(run.exit_code, 0);
  EXPECT_THAT(run.out, IsEmpty());
  EXPECT_EQ(TextOf("out/000/000002.out"), "b\n");
  const Finished again = Of({"--results", folder_ + "/out", "echo", ":::", "a"});
  EXPECT_EQ(again.exit_code, 2);
  EXPECT_THAT(again.err, HasSubstr(folder_ + "/out"));
}

TEST_F(Run, WritesLinesAsTheyComeOrLeavesThemToTheTasks) {
  const Finished lines =
      Of({"-j1", "--line-buffer", "--tag", "--shell", "echo one; echo {} #", ":::", "a"});
  EXPECT_EQ(lines.out, "a\tone\na\ta\n");
  const Finished direct = Of({"-u", "-j1", "echo", ":::", "a"});
  EXPECT_EQ(direct.out, "a\n");
}

TEST_F(Run, TellsWhereTheTimeWent) {
  const Finished run = Of({"--handler", "sleep", "-j2", "--report", "text", ":::", "1000", "2000"});
  EXPECT_EQ(run.exit_code, 0);
  EXPECT_THAT(run.out, IsEmpty());
  EXPECT_THAT(run.err, AllOf(StartsWith("Total expected cost: 3"), HasSubstr("Total elapsed time"),
                             HasSubstr("2 tasks, 2 ok"), Not(HasSubstr("Incomplete report"))));
  Of({"--handler", "noop", "--report-file", folder_ + "/report", ":::", "1"});
  EXPECT_THAT(TextOf("report"), StartsWith("{"));
}

TEST_F(Run, CarriesALargeOutputWhole) {
  const Finished run = Of({"--shell", "head -c 20000000 /dev/zero | tr '\\0' {}", ":::", "x"});
  EXPECT_EQ(run.exit_code, 0);
  EXPECT_EQ(run.out.size(), 20'000'000u);
  EXPECT_EQ(run.out.find_first_not_of('x'), std::string::npos);
}

TEST_F(Run, WaitsBetweenTheStartsOfTasks) {
  const Finished run = Of({"-k", "--delay", "0.01", "echo"}, "a\nb\nc\n");
  EXPECT_EQ(run.out, "a\nb\nc\n") << run.err;
  const Finished wrong = Of({"--delay", "soon", "echo"}, "a\n");
  EXPECT_EQ(wrong.exit_code, 2);
  EXPECT_THAT(wrong.err, HasSubstr("--delay 'soon' is not a duration"));
}

TEST_F(Run, TellsAFileOfItsProgressWithoutControlCharacters) {
  const Finished run = Of({"--progress", "sleep", "0.5"}, "0\n");  // a line is drawn after 0.3 s
  EXPECT_THAT(run.err, StartsWith("fanmill: 1 task in"));
}

TEST_F(Run, RefusesWhatDoesNotGoTogether) {
  for (const std::vector<std::string>& words :
       std::vector<std::vector<std::string>>{{"-u", "--line-buffer", "echo"},
                                             {"-u", "-k", "echo"},
                                             {"-u", "--tag", "echo"},
                                             {"--line-buffer", "--output", "jsonl", "echo"},
                                             {"--line-buffer", "--results", "x", "echo"},
                                             {"-u", "--handler", "noop"},
                                             {"--hold", "echo"},
                                             {"--min-workers", "2", "echo"},
                                             {"--halt", "sometimes", "echo"},
                                             {"-j0", "echo"}}) {
    const Finished run = Of(words, "a\n");
    EXPECT_EQ(run.exit_code, 2) << words[0] << words[1];
    EXPECT_THAT(run.err, Not(IsEmpty()));
  }
}

TEST_F(Run, SaysWhatIsWrongWithTheValuesAndNothingElse) {
  const Finished nul = Of({"echo"}, std::string("a\0b\n", 4));
  EXPECT_EQ(nul.exit_code, 2);
  EXPECT_THAT(nul.err, AllOf(StartsWith("fanmill: line 1 of stdin"), HasSubstr("add -0")));
  const Finished closed =
      StartCommand({"/bin/sh", "-c", "exec " + Executable("fanmill") + " run echo <&-"},
                   folder_ + "/closed", "")
          .Wait();
  EXPECT_EQ(closed.exit_code, 2);
  EXPECT_THAT(closed.err, HasSubstr("stdin is closed"));
}

TEST_F(Run, EndsAtASigtermThoughNobodyReadsItsOutput) {
  const std::string pipe = folder_ + "/pipe";
  ASSERT_EQ(mkfifo(pipe.c_str(), 0600), 0);
  const FileDescriptor reader(open(pipe.c_str(), O_RDWR | O_CLOEXEC));
  RunningCommand run =
      StartCommand({"/bin/sh", "-c",
                    "exec " + Executable("fanmill") +
                        " run --shell 'head -c 300000 /dev/zero #' ::: 1 > " + pipe},
                   folder_ + "/deaf", "");
  const int capacity = fcntl(reader.get(), F_GETPIPE_SZ);
  const auto is_full = [&reader, capacity] {
    int bytes = 0;
    return ioctl(reader.get(), FIONREAD, &bytes) == 0 && bytes == capacity;
  };
  ASSERT_TRUE(WaitUntil(is_full)) << run.Err();
  run.process().Signal(SIGTERM);
  const Finished finished = run.Wait();
  EXPECT_EQ(finished.exit_code, 128 + SIGTERM);
  EXPECT_THAT(finished.err, HasSubstr("the output has not been read for 5 s"));
}

// As node leaves the pipe to those whom it starts.
TEST_F(Run, WaitsForAReaderThoughThePipeDoesNot) {
  const std::string ended = folder_ + "/ended";
  const Finished run = StartCommand({"/bin/sh", "-c",
                                     "python3 -c 'import os, sys; os.set_blocking(1, False); "
                                     "os.execv(sys.argv[1], sys.argv[1:])' \"$@\" | "
                                     "{ until [ -e " +
                                         ended + " ]; do sleep 0.01; done; wc -c; }",
                                     "sh", Executable("fanmill"), "run", "--shell",
                                     "seq 50000; echo > " + ended + " #", ":::", "1"},
                                    folder_ + "/impatient", "")
                           .Wait();
  EXPECT_EQ(run.out, "288894\n") << run.err;
}

TEST_F(Run, EndsAtTheFirstSignalWhileItsInputHasNotBegun) {
  ASSERT_EQ(mkfifo((folder_ + "/values").c_str(), 0600), 0);
  RunningCommand run = Start({"--csv", "--header", "-a", folder_ + "/values", "echo", "{a}"});
  const FileDescriptor writer(open((folder_ + "/values").c_str(), O_WRONLY | O_CLOEXEC));
  run.process().Signal(SIGTERM);
  EXPECT_EQ(run.Wait().exit_code, 128 + SIGTERM);
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(Run, SaysWhatItLacksWhereLittleIsAllowed) {
  const auto within = [this](const std::string& before) {
    return StartCommand(
               {"/bin/sh", "-c", before + " " + Executable("fanmill") + " run -j1 echo ::: a"},
               folder_ + "/within", "")
        .Wait();
  };
  const Finished files = within("ulimit -n 100;");
  EXPECT_EQ(files.exit_code, 5);
  EXPECT_THAT(files.err, HasSubstr("the limit of 100 open files is too low: 1 slot needs 149"));
  EXPECT_EQ(within("ulimit -n 149;").out, "a\n");
  EXPECT_EQ(within("unset PATH;").out, "a\n") << "a shell finds it too";
}

TEST_F(Run, GoesOnWithoutAStateDirectoryAndSaysWhereItWaitsInstead) {
  std::ofstream(folder_ + "/file") << "in the way";
  const Finished named = Of({"--state", folder_ + "/file", "echo", ":::", "a"});
  EXPECT_EQ(named.exit_code, 5);
  EXPECT_THAT(named.err, HasSubstr(folder_ + "/file"));
  setenv("FANMILL_STATE", (folder_ + "/file").c_str(), 1);
  const Finished run = Of({"echo", ":::", "a"});
  EXPECT_EQ(run.exit_code, 0);
  EXPECT_EQ(run.out, "a\n");
  EXPECT_THAT(run.err, AllOf(HasSubstr(folder_ + "/file"), HasSubstr("/var/tmp")));
}

}  // namespace
}  // namespace fanmill
