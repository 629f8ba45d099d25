// fanmill continue: runs that were killed, interrupted or failed, taken up by the real executable.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <algorithm>
#include <csignal>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "lib/os/file.h"
#include "tests/cli/continue_fixture.h"

namespace fanmill {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

TEST_F(Continue, RepeatsNothingThatEndedWhenAllOfARunWasKilled) {
  Words words = {"-j1", "--shell", Task("5"), ":::"};
  for (const std::string& number : Numbers(1, 9)) words.push_back(number);
  RunningCommand run = Start(words);
  AwaitStop(run, "5", Numbers(1, 4));
  KillAll(run);
  Open();
  const Finished rest = GoOn();
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_EQ(rest.out, OutOf(Numbers(5, 9)));
  ExpectRan(9, "5");
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(Continue, BeginsAnewWhereTheDiskHasLostItsTasksAndSaysSoBefore) {
  RunningCommand run = Start({"-j1", "--shell", Task("2"), ":::", "1", "2", "3"});
  AwaitStop(run, "2", {"1"});
  KillAll(run);
  Open();
  std::filesystem::path log;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(folder_)) {
    if (entry.path().filename() == "manifest.db-wal") log = entry;
  }
  std::filesystem::resize_file(log, 0);
  const Finished lost = GoOn();
  EXPECT_EQ(lost.exit_code, 5);
  EXPECT_THAT(lost.out, IsEmpty());
  EXPECT_THAT(lost.err, AllOf(HasSubstr("manifest.db has lost tasks of this run"),
                              HasSubstr("to resume: fanmill continue 1")));
  const Finished anew = GoOn();
  EXPECT_EQ(anew.exit_code, 0) << anew.err;
  EXPECT_EQ(anew.out, OutOf(Numbers(1, 3)));
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(Continue, IsSaidByTheGuardiansWhenTheWorkingChildWasKilled) {
  std::ofstream(folder_ + "/list") << Lines(Numbers(1, 9));
  RunningCommand run = Start({"-j1", "-a", folder_ + "/list", "--shell", Task("5")});
  AwaitStop(run, "5", Numbers(1, 4));
  // The outer guardian, the inner one, and then the child.
  pid_t child = run.process().pid();
  for (int generation = 0; generation < 2; ++generation) {
    std::istringstream(ReadProc("/proc/" + std::to_string(child) + "/task/" +
                                std::to_string(child) + "/children")) >>
        child;
  }
  kill(child, SIGKILL);
  const Finished killed = run.Wait();
  EXPECT_EQ(killed.exit_code, 128 + SIGKILL);
  EXPECT_THAT(killed.err, HasSubstr("fanmill continue 1"));
  Open();
  const Finished rest = GoOn({"1"});
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_EQ(rest.out, OutOf(Numbers(5, 9)));
  ExpectRan(9, "5");
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(Continue, TakesUpWhatWasInterruptedAndOftenIfNeedBe) {
  RunningCommand run = Start({"-j1", "--array", "1-9", "--shell", Task("3")});
  AwaitStop(run, "3", Numbers(1, 2));
  run.process().Signal(SIGINT);
  ASSERT_TRUE(
      WaitUntil([&run] { return run.Err().find("finishing 1 task") != std::string::npos; }));
  Open();
  const Finished interrupted = run.Wait();
  EXPECT_EQ(interrupted.exit_code, 128 + SIGINT);
  EXPECT_EQ(interrupted.out, OutOf(Numbers(1, 3)));
  EXPECT_THAT(interrupted.err, AllOf(HasSubstr("stopped: 3 tasks done, 6 left to run"),
                                     HasSubstr("to resume: fanmill continue 1")));
  const Finished list = GoOn({"--list"});
  EXPECT_THAT(list.out, AllOf(HasSubstr("interrupted by SIGINT"), HasSubstr("--array 1-9")));
  const Finished rest = GoOn({"last"});
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_EQ(rest.out, OutOf(Numbers(4, 9)));
  EXPECT_THAT(Ran(), SizeIs(9));
}

// As `| tee`, which the same Ctrl-C kills.
TEST_F(Continue, TakesUpWhatWasInterruptedTogetherWithItsReader) {
  const std::string pipe = folder_ + "/pipe";
  ASSERT_EQ(mkfifo(pipe.c_str(), 0600), 0);
  std::optional<FileDescriptor> reader(open(pipe.c_str(), O_RDWR | O_CLOEXEC));
  RunningCommand run =
      StartCommand({"/bin/sh", "-c", "exec \"$@\" > " + pipe, "sh", Executable("fanmill"), "run",
                    "-j1", "--array", "1-9", "--shell", Task("3")},
                   folder_ + "/piped", "");
  ASSERT_TRUE(WaitUntil([this] { return HasRun("3"); }));
  run.process().Signal(SIGINT);
  ASSERT_TRUE(
      WaitUntil([&run] { return run.Err().find("finishing 1 task") != std::string::npos; }));
  reader.reset();
  Open();
  const Finished interrupted = run.Wait();
  EXPECT_EQ(interrupted.exit_code, 128 + SIGINT);
  EXPECT_THAT(interrupted.err, HasSubstr("to resume: fanmill continue 1"));
  const Finished rest = GoOn();
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_THAT(rest.out, EndsWith(OutOf(Numbers(3, 9))));
}

TEST_F(Continue, SurvivesACrashOfTheMachineWhereAStateIsNamed) {
  RunningCommand run =
      Start({"--state", folder_ + "/mine", "-j1", "--shell", Task("2"), ":::", "1", "2", "3"});
  AwaitStop(run, "2", {"1"});
  KillAll(run);
  Open();
  EXPECT_EQ(GoOn().exit_code, 2) << "it is elsewhere";
  const Finished rest = GoOn({"--state", folder_ + "/mine"});
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  // What was printed is noted after that, and synced: the kill may have come between.
  EXPECT_THAT(rest.out, EndsWith(OutOf({"2", "3"})));
  EXPECT_TRUE(std::filesystem::is_empty(folder_ + "/mine/run"));
}

// R111. Nobody reads the outputs until one has gone bad on the disk. There are so many
// of them that the ledger has checkpoints, which it must not go by any more.
TEST_F(Continue, DoesAgainWhatTheDiskHasLostWhileItRan) {
  constexpr size_t kOutputBytes = 4 << 20;
  const std::string pipe = folder_ + "/pipe";
  ASSERT_EQ(mkfifo(pipe.c_str(), 0600), 0);
  const std::string task = "if [ {} = 24 ]; then while ! [ -e " + folder_ +
                           "/go ]; do sleep 0.01; done; fi; yes value{}x | head -c " +
                           std::to_string(kOutputBytes);
  RunningCommand run =
      StartCommand({"/bin/sh", "-c", "exec \"$0\" run -j2 --shell \"$1\" ::: $(seq 24) > \"$2\"",
                    Executable("fanmill"), task, pipe},
                   folder_ + "/broken", "");
  const int outputs = open(pipe.c_str(), O_RDONLY | O_CLOEXEC);
  const std::string ledger = folder_ + "/state/run/1/ledger.db-large/";
  const auto size_of = [&](const char* segment) {
    std::error_code none;
    const uintmax_t size = std::filesystem::file_size(ledger + segment, none);
    return none ? 0 : size;
  };
  ASSERT_TRUE(WaitUntil([&] { return size_of("000001") + size_of("000002") >= 23 * kOutputBytes; }))
      << size_of("000001") << " " << size_of("000002");
  std::fstream file(ledger + "000001", std::ios::in | std::ios::out | std::ios::binary);
  const std::string kept = TextOf("state/run/1/ledger.db-large/000001");
  ASSERT_NE(kept.rfind("value10x"), std::string::npos);
  file.seekp(static_cast<std::streamoff>(kept.rfind("value10x")));
  file.put('w').flush();
  std::string out;
  char piece[65536];
  for (ssize_t n; (n = read(outputs, piece, sizeof piece)) > 0;) {
    out.append(piece, static_cast<size_t>(n));
  }
  close(outputs);
  const Finished broken = run.Wait();
  EXPECT_EQ(broken.exit_code, 5);
  EXPECT_THAT(broken.err, HasSubstr("it runs the tasks with lost results again"));
  EXPECT_EQ(out.find("value10x"), std::string::npos);
  Open();
  const Finished rest = GoOn();
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  for (const std::string value : {"value10x\n", "value24x\n"}) {
    std::string whole;
    while (whole.size() < kOutputBytes) whole += value;
    EXPECT_NE(rest.out.find(whole.substr(0, kOutputBytes)), std::string::npos) << value;
  }
}

TEST_F(Continue, RefusesAChangedFileThoughAllOfItHadBeenReadAndRunsRowsThatWereAdded) {
  const std::string list = folder_ + "/list";
  std::ofstream(list) << Lines(Numbers(1, 3));
  RunningCommand run = Start({"-j1", "-a", list, "--shell", Task("2")});
  AwaitStop(run, "2", {"1"});
  // READ, without the + that says that there may be more.
  ASSERT_TRUE(WaitUntil([this] { return GoOn({"--list"}).out.find(" 3  ") != std::string::npos; }));
  KillAll(run);
  std::ofstream(list) << "1\n2\nx\n";
  const Finished other = GoOn();
  EXPECT_EQ(other.exit_code, 2);
  EXPECT_THAT(other.err, HasSubstr("line 3 of " + list + " is now 'x' and was '3'"));
  std::ofstream(list) << Lines(Numbers(1, 5));
  Open();
  const Finished longer = GoOn();
  EXPECT_EQ(longer.exit_code, 0) << longer.err;
  EXPECT_THAT(longer.err, HasSubstr("has changed since this run started. The 3 values already read "
                                    "did not"));
  EXPECT_EQ(longer.out, OutOf(Numbers(2, 5)));
  ExpectRan(5, "2");
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(Continue, TakesAFileOfWhichAWrongLineWasMended) {
  const std::string list = folder_ + "/list";
  std::ofstream(list) << "1\n2\n3,x\n4\n";
  RunningCommand run = Start({"-j1", "--csv", "-a", list, "--shell", Task("2")});
  AwaitStop(run, "2", {"1"});
  ASSERT_TRUE(WaitUntil([&run] { return run.Err().find("read before it (") != std::string::npos; }))
      << "while a task still runs";
  EXPECT_THAT(run.Err(), HasSubstr("line 3 of " + list));
  Open();
  const Finished wrong = run.Wait();
  EXPECT_EQ(wrong.exit_code, 2);
  EXPECT_EQ(wrong.out, OutOf({"1", "2"}));
  std::ofstream(list) << "x\n2\n3\n4\n";
  EXPECT_THAT(GoOn().err, HasSubstr("line 1 of " + list + " is now 'x' and was '1'"));
  std::ofstream(list) << "1\n2\n3\n4\n";
  const Finished rest = GoOn();
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_EQ(rest.out, OutOf({"3", "4"}));
}

// More than the ventilator takes in at once, so that the end is not read while a task waits.
class ContinueFile : public Continue {
 protected:
  static constexpr int kRows = 900;
  static constexpr size_t kFillerBytes = 100'000;

  std::string Row(const std::string& value) const {
    return value + "," + std::string(kFillerBytes, '-') + "\n";
  }
  void Write(int rows, const std::string& second = "2") const {
    std::ofstream list(list_);
    for (const std::string& value : Numbers(1, rows)) list << Row(value == "2" ? second : value);
  }
  std::string Of1() const {
    std::string task = Task("2");
    for (size_t at; (at = task.find("{}")) != std::string::npos;) task.replace(at, 2, "{1}");
    return task;
  }
  const std::string list_ = folder_ + "/list";
};

TEST_F(ContinueFile, RefusesOneWhoseReadPartChangedAndTakesTheRestAsItIs) {
  Write(kRows);
  struct stat before = {};
  ASSERT_EQ(stat(list_.c_str(), &before), 0);
  RunningCommand run = Start({"-j1", "--csv", "-a", list_, "--shell", Of1()});
  AwaitStop(run, "2", {"1"});
  KillAll(run);
  Write(kRows, "x");
  const Finished other = GoOn();
  EXPECT_EQ(other.exit_code, 2);
  EXPECT_THAT(other.err,
              AllOf(HasSubstr("line 2 of " + list_ + " is now 'x -"), HasSubstr(" and was '2 -")));
  Write(1);
  const Finished shorter = GoOn();
  EXPECT_EQ(shorter.exit_code, 2);
  EXPECT_THAT(shorter.err, AllOf(HasSubstr(std::to_string(before.st_size) + " bytes then, "),
                                 HasSubstr("it ends after 1 value, but the run had read ")));
  std::filesystem::remove(list_);
  EXPECT_EQ(GoOn().exit_code, 2);
  EXPECT_THAT(Ran(), SizeIs(2)) << "nothing ran meanwhile";
  Write(kRows + 1);
  Open();
  const Finished rest = GoOn();
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_THAT(rest.err, HasSubstr("what follows is read as it is now"));
  ExpectRan(kRows + 1, "2");
}

// Stdin that does not end.
class ContinueStdin : public Continue {
 protected:
  // Kills it while the last of the three values is run.
  void RunAndKill() {
    // Whoever reads and writes a pipe itself never comes to its end.
    RunningCommand run = StartCommand(
        {"/bin/sh", "-c",
         "mkfifo \"$0\" && exec 3<>\"$0\" && printf '1\\n2\\n3\\n' >&3 && exec \"$@\" <&3",
         folder_ + "/values", Executable("fanmill"), "run", "-j1", "--shell", Task("3")},
        folder_ + "/piped", "");
    AwaitStop(run, "3", {"1", "2"});
    KillAll(run);
    Open();
  }
};

TEST_F(ContinueStdin, EndsWithWhatWasReadOnlyOnRequest) {
  RunAndKill();
  const Finished refused = GoOn();  // with nothing on its stdin
  EXPECT_EQ(refused.exit_code, 2);
  EXPECT_THAT(refused.err, HasSubstr("the run had read only 3 values of its stdin"));
  const Finished rest = GoOn({"-a", "/dev/null"});
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_THAT(rest.err, HasSubstr("the run ends after the 3 values that it had already read"));
  EXPECT_EQ(rest.out, OutOf({"3"}));
}

TEST_F(ContinueStdin, IsComparedWhenItIsGivenAgain) {
  RunAndKill();
  const Finished other = GoOn({}, "1\ntwo\n3\n4\n");
  EXPECT_EQ(other.exit_code, 2);
  EXPECT_THAT(other.err, HasSubstr("line 2 of stdin is now 'two' and was '2'"));
  const Finished shorter = GoOn({}, "1\n");
  EXPECT_EQ(shorter.exit_code, 2);
  EXPECT_THAT(shorter.err, HasSubstr("it ends after 1 value, but the run had read 3"));
  const Finished rest = GoOn({}, Lines(Numbers(1, 6)));
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_EQ(rest.out, OutOf(Numbers(3, 6)));
  ExpectRan(6, "3");
}

TEST_F(Continue, GoesOnWithTheOrderTheFilesAndTheLog) {
  const std::string joblog = folder_ + "/log";
  const std::string results = folder_ + "/results";
  Words words = {"-j3",  "-k",      "--results", results, "--joblog",
                 joblog, "--shell", Task("3"),   ":::"};
  for (const std::string& number : Numbers(1, 12)) words.push_back(number);
  RunningCommand run = Start(words);
  // The others have long ended, and wait for their turn.
  AwaitStop(run, "3", Numbers(1, 2));
  ASSERT_TRUE(WaitUntil([this] { return CountLines("log") == 1 + 11; })) << TextOf("log");
  const auto list = [this] { return GoOn({"--list"}).out; };
  ASSERT_TRUE(WaitUntil([&] { return list().find("        11         12 ") != std::string::npos; }))
      << list();
  KillAll(run);
  Open();
  const Finished rest = GoOn();
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_EQ(rest.out, OutOf(Numbers(3, 12)));
  ExpectRan(12, "3");
  EXPECT_EQ(CountLines("log"), 1 + 12) << TextOf("log");
  EXPECT_EQ(CountLines("results/index.jsonl"), 12);
  for (const std::string& number : Numbers(1, 12)) {
    const std::string name = "results/000/" + std::string(6 - number.size(), '0') + number + ".out";
    EXPECT_EQ(TextOf(name), OutOf({number}));
  }
}

TEST_F(Continue, RunsTheFailedOnesOnceMoreByTheirNumbers) {
  const Finished run =
      Of({"-k", "--joblog", folder_ + "/log", "--shell",
          "echo {} >> " + folder_ + "/ran; [ {} != b -a {} != d ] || [ -e " + folder_ + "/go ]",
          ":::", "a", "b", "c", "d"});
  EXPECT_EQ(run.exit_code, 1);
  EXPECT_THAT(run.err, HasSubstr("to run the failed tasks again: fanmill continue 1 --failed"));
  const Finished over = GoOn();
  EXPECT_EQ(over.exit_code, 1);
  EXPECT_THAT(over.err, AllOf(HasSubstr("2 of 4 tasks failed"),
                              HasSubstr("all of them failed before the run was resumed")));
  const Finished again = GoOn({"--failed"});
  EXPECT_EQ(again.exit_code, 1);
  EXPECT_THAT(again.err, AllOf(HasSubstr("2 of 2 tasks failed"), HasSubstr("tasks 2, 4:")));
  Open();
  const Finished well = GoOn({"--failed"});
  EXPECT_EQ(well.exit_code, 0) << well.err;
  EXPECT_EQ(Ran(), (std::map<std::string, int>{{"a", 1}, {"b", 3}, {"c", 1}, {"d", 3}}));
  EXPECT_EQ(CountLines("log"), 1 + 4 + 2 + 2);
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(Continue, RunsTheFailedOnesOnceTheirProgramIsBack) {
  const std::string program = folder_ + "/program";
  std::ofstream(program) << "#!/bin/sh\n[ -e " + folder_ + "/go ]\n";
  std::filesystem::permissions(program, std::filesystem::perms::owner_all);
  EXPECT_EQ(Of({program, ":::", "a"}).exit_code, 1);
  std::filesystem::rename(program, program + ".gone");
  EXPECT_EQ(GoOn({"--failed"}).exit_code, 2);
  std::filesystem::rename(program + ".gone", program);
  Open();
  const Finished again = GoOn({"--failed"});
  EXPECT_EQ(again.exit_code, 0) << again.err;
}

TEST_F(Continue, RunsRowsThatWereAddedAfterAllHadEnded) {
  const std::string list = folder_ + "/list";
  std::ofstream(list) << Lines(Numbers(1, 3));
  const std::string task = "echo {} >> " + folder_ + "/ran; echo out {}; [ {} != 2 ]";
  EXPECT_EQ(Of({"-k", "-a", list, "--shell", task}).exit_code, 1);
  std::ofstream(list) << Lines(Numbers(1, 5));
  const Finished longer = GoOn();
  EXPECT_EQ(longer.exit_code, 1);
  EXPECT_EQ(longer.out, OutOf({"4", "5"})) << longer.err;
  EXPECT_THAT(longer.err, HasSubstr("1 of 5 tasks failed"));
  EXPECT_THAT(Ran(), SizeIs(5));
  std::ofstream(list) << "something else\n";
  EXPECT_THAT(GoOn().err, HasSubstr("1 of 5 tasks failed")) << "the list is not needed any more";
}

TEST_F(Continue, RunsTheFailedOnesWithTheVariablesOfTheBeginning) {
  setenv("FANMILL_TEST_NAME", "before", 1);
  EXPECT_EQ(
      Of({"--env", "FANMILL_TEST_NAME", "--shell", "echo $FANMILL_TEST_NAME; exit 1", ":::", "1"})
          .out,
      "before\n");
  unsetenv("FANMILL_TEST_NAME");
  EXPECT_EQ(GoOn({"--failed"}).out, "before\n");
}

TEST_F(Continue, WithFailedWaitsUntilAllHaveEnded) {
  RunningCommand run = Start({"-j1", "--shell", Task("2"), ":::", "1", "2"});
  AwaitStop(run, "2", {"1"});
  KillAll(run);
  const Finished early = GoOn({"--failed"});
  EXPECT_EQ(early.exit_code, 2);
  EXPECT_THAT(early.err, HasSubstr("Resume it first: fanmill continue 1"));
}

TEST_F(Continue, LeavesARunAloneThatStillRuns) {
  RunningCommand run = Start({"-j1", "--shell", Task("1"), ":::", "1"});
  ASSERT_TRUE(WaitUntil([this] { return HasRun("1"); }));
  const Finished second = GoOn();
  EXPECT_EQ(second.exit_code, 5);
  EXPECT_THAT(second.err, HasSubstr("run 1 is still running (process " +
                                    std::to_string(run.process().pid()) + ")"));
  Open();
  EXPECT_EQ(run.Wait().exit_code, 0);
}

// What was typed last ended well: to do again what was interrupted before may do harm.
TEST_F(Continue, WantsTheNumberOfARunAfterWhichAnotherOneCame) {
  EXPECT_EQ(Of({"--halt", "now,fail=1", "-j1", "false", ":::", "a", "b", "c"}).exit_code, 3);
  EXPECT_EQ(Of({"true", ":::", "a"}).exit_code, 0);
  const Finished refused = GoOn();
  EXPECT_EQ(refused.exit_code, 2);
  EXPECT_THAT(refused.err,
              AllOf(HasSubstr("the last run finished; nothing to resume"),
                    HasSubstr("can be resumed: fanmill continue 1"), HasSubstr("false ::: a b c")));
  EXPECT_EQ(GoOn({"1"}).exit_code, 3) << "it fails again";
  const Finished last = GoOn();
  EXPECT_EQ(last.exit_code, 3) << "now it is the last";
  EXPECT_THAT(last.err, HasSubstr("resuming run 1, started "));
}

TEST_F(Continue, ShowsNamesOfDirectoriesAsText) {
  const std::filesystem::path here = std::filesystem::current_path();
  const std::string directory = folder_ + "/red\x1b[31m";
  std::filesystem::create_directory(directory);
  std::filesystem::current_path(directory);
  const Finished run = Of({"--state", "s", "false", ":::", "a"});
  const Finished again = GoOn({"--state", "s", "--failed"});
  std::filesystem::current_path(here);
  EXPECT_THAT(run.err,
              AllOf(HasSubstr("/red'$'\\x1b''[31m/s' 1 --failed"), Not(HasSubstr("\x1b"))));
  EXPECT_THAT(again.err, AllOf(HasSubstr("/red\\x1b[31m: run "), Not(HasSubstr("\x1b"))));
}

TEST_F(Continue, HasNothingToGoOnWithAfterFullSuccess) {
  EXPECT_EQ(Of({"true", ":::", "a"}).exit_code, 0);
  EXPECT_THAT(Kept(), IsEmpty());
  const Finished none = GoOn();
  EXPECT_EQ(none.exit_code, 2);
  EXPECT_THAT(none.err, HasSubstr("no unfinished run in "));
  EXPECT_EQ(GoOn({"7"}).exit_code, 2);
  EXPECT_EQ(GoOn({"seven"}).exit_code, 2);
}

}  // namespace
}  // namespace fanmill
