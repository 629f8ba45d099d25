// fanmill continue: nothing that a run has printed or written is lost, wherever its next part
// prints.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "cli/local/kept_run.h"
#include "cli/local/printed_outputs.h"
#include "lib/core/range_set.h"
#include "lib/journal/row_store.h"
#include "proto/records.pb.h"
#include "tests/cli/continue_fixture.h"

namespace fanmill {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class ContinueOutput : public Continue {
 protected:
  // As typed in the folder; `where` is "> out", "| cat > out" or the like. The process id of
  // fanmill is in the file pid.
  RunningCommand StartTo(const std::string& where, Words words) {
    const std::string typed = "cd " + folder_ +
                              "; sh -c 'echo $$ > pid.new; mv pid.new pid; exec \"$0\" \"$@\"' "
                              "\"$@\" " +
                              where;
    words.insert(words.begin(), {"/bin/sh", "-c", typed, "sh", Executable("fanmill")});
    return StartCommand(words, folder_ + "/typed" + std::to_string(++commands_), "");
  }
  Finished To(const std::string& where, Words words) {
    return StartTo(where, std::move(words)).Wait();
  }
  // Of five tasks, with Ctrl-C while the third runs, which ends in peace.
  Finished Interrupted(const std::string& where, const Words& options = {}) {
    Words words = {"run", "-j1"};
    words.insert(words.end(), options.begin(), options.end());
    words.insert(words.end(), {"--shell", Task("3"), ":::", "1", "2", "3", "4", "5"});
    return InterruptedAt("3", where, words);
  }
  // With Ctrl-C while the task with this value runs, which waits for the file go.
  Finished InterruptedAt(const std::string& value, const std::string& where, const Words& words) {
    std::filesystem::remove(folder_ + "/go");
    RunningCommand run = StartTo(where, words);
    EXPECT_TRUE(WaitUntil([&] { return HasRun(value); })) << run.Err();
    kill(std::stoi(TextOf("pid")), SIGINT);
    EXPECT_TRUE(WaitUntil([&run] { return run.Err().find("finishing") != std::string::npos; }));
    Open();
    return run.Wait();
  }
  // As if the output of task 1, and of those that ended with it, were more than a run stores.
  void DeleteFirstOutput() const {
    auto ledger =
        RowStore::Open(folder_ + "/state/run/1/ledger.db", "ledger", Durability::kOs, true);
    ASSERT_TRUE(ledger.ok());
    const absl::StatusOr<RowStore::Page> rows = ledger->Read(1, 1, 1 << 20);
    ASSERT_TRUE(rows.ok());
    v1::LedgerRecord record;
    record.mutable_released()->set_batch(1);
    RangeSet ended;
    ended.Add(0, 3);
    *record.mutable_released()->mutable_ok() = ended.Pack();
    const auto first = std::ranges::find_if(rows->rows, &JournalRow::is_frame);
    ASSERT_NE(first, rows->rows.end());
    ASSERT_TRUE(ledger->Begin().ok());
    ASSERT_TRUE(ledger->Forget(1, {first->sequence}, 0).ok());
    const std::string bytes = record.SerializeAsString();
    ASSERT_TRUE(ledger->Write(ledger->last() + 1, 0, false, bytes).ok());
    ASSERT_TRUE(ledger->Commit().ok());
  }
  void ExpectEachRanOnce() const {
    for (const auto& [value, times] : Ran()) EXPECT_EQ(times, 1) << value;
    EXPECT_EQ(Ran().size(), 5u);
  }
};

TEST_F(ContinueOutput, OfOlderRunsIsDeletedFirstAndTheirTasksRunAgain) {
  constexpr size_t kBytes = 200'000;
  const Words values = Numbers(1, 30);
  Words words = {"--shell",
                 "head -c " + std::to_string(kBytes) +
                     " /dev/zero | tr '\\0' a; [ {} != 7 ] || [ -e " + folder_ + "/go ]",
                 ":::"};
  words.insert(words.end(), values.begin(), values.end());
  for (int run = 0; run < 3; ++run) ASSERT_EQ(Of(words).exit_code, 1);
  const auto stored = [this](const std::string& run) {
    return cli::KeptRun::BytesOf(folder_ + "/state/run/" + run);
  };
  const uint64_t one_run = stored("3");
  ASSERT_GT(one_run, values.size() * kBytes);
  cli::TrimPrintedOutputs(folder_ + "/state", 3 * one_run);
  EXPECT_GT(stored("1"), values.size() * kBytes) << "all of them fit";
  cli::TrimPrintedOutputs(folder_ + "/state", 2 * one_run + (1 << 20));
  EXPECT_LT(stored("1"), one_run / 4);
  EXPECT_GT(stored("2"), values.size() * kBytes);
  cli::TrimPrintedOutputs(folder_ + "/state", 0);
  EXPECT_LT(stored("2"), one_run / 4);
  EXPECT_GT(stored("3"), values.size() * kBytes) << "the newest run keeps its outputs";

  const std::string again = "running again, because the output is no longer stored: tasks 1-30";
  const Finished newest = GoOn({"3", "--all-output"});
  EXPECT_EQ(newest.exit_code, 1) << newest.err;
  EXPECT_EQ(newest.out.size(), values.size() * kBytes);
  EXPECT_THAT(newest.err, Not(HasSubstr(again)));
  Open();
  const Finished failed = GoOn({"2", "--failed"});
  EXPECT_EQ(failed.exit_code, 0) << failed.err;
  EXPECT_EQ(failed.out.size(), kBytes);
  const Finished all = GoOn({"1", "--all-output"});
  EXPECT_EQ(all.exit_code, 0) << all.err;
  EXPECT_EQ(all.out.size(), values.size() * kBytes);
  EXPECT_THAT(all.err, HasSubstr(again));
}

TEST_F(ContinueOutput, GoesOnInTheFileThatTheRunNames) {
  const Finished run = Interrupted("> 'my out'");
  EXPECT_THAT(run.err, HasSubstr("'my out' has the outputs of 3 tasks; to resume: fanmill continue "
                                 "1 >> 'my out'"));
  EXPECT_EQ(To(">> 'my out'", {"continue", "1"}).exit_code, 0);
  EXPECT_EQ(TextOf("my out"), OutOf(Numbers(1, 5)));
  ExpectEachRanOnce();
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(ContinueOutput, IsWholeAgainInAFileThatWasEmptied) {
  Interrupted("> out");
  const Finished rest = To("> out", {"continue"});
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_THAT(rest.err, HasSubstr("out no longer has the outputs that this run wrote there"));
  EXPECT_EQ(TextOf("out"), OutOf(Numbers(1, 5)));
  ExpectEachRanOnce();
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(ContinueOutput, IsNeitherTornNorRepeatedInAFileThatHadNoSpace) {
  constexpr size_t kSizeBefore = 16 << 20;  // the run's own files stay below the limit
  std::ofstream(folder_ + "/out").close();
  std::filesystem::resize_file(folder_ + "/out", kSizeBefore);
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
  const rlimit lower{kSizeBefore + 4096, before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &lower), 0);
  Words words = {"run", "-k", "--shell", "printf '%01000d\\n' {}", ":::"};
  std::string expected;
  for (const std::string& number : Numbers(1, 9)) {
    words.push_back(number);
    expected += std::string(999, '0') + number + "\n";
  }
  RunningCommand run = StartTo(">> out", words);
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &before), 0);
  EXPECT_THAT(run.Wait().err, HasSubstr("cannot write the output: "));
  EXPECT_EQ(To(">> out", {"continue", "1"}).exit_code, 0);
  EXPECT_EQ(TextOf("out").substr(kSizeBefore), expected);
}

TEST_F(ContinueOutput, IsNotRepeatedInAFileThatWasEdited) {
  Interrupted("> out");
  std::ofstream(folder_ + "/out") << "edited\n";
  EXPECT_EQ(To(">> out", {"continue"}).exit_code, 0);
  EXPECT_EQ(TextOf("out"), "edited\n" + OutOf({"4", "5"}));
}

TEST_F(ContinueOutput, StaysAfterTheEndWhileNothingElseHasIt) {
  const Finished run = Interrupted("| cat > out");
  EXPECT_THAT(run.err, HasSubstr("to resume and print the outputs of 3 tasks again: fanmill "
                                 "continue 1 --all-output"));
  const Finished rest = To("| cat > out", {"continue", "1"});
  EXPECT_EQ(TextOf("out"), OutOf({"4", "5"}));
  EXPECT_THAT(rest.err, HasSubstr("to print all of them: fanmill continue 1 --all-output\n"));
  EXPECT_THAT(GoOn({"--list"}).out, HasSubstr("succeeded"));
  EXPECT_THAT(To("| cat > out", {"continue", "1", "--all-output"}).err, Not(HasSubstr("printed")));
  EXPECT_EQ(TextOf("out"), OutOf(Numbers(1, 5)));
  ExpectEachRanOnce();
  EXPECT_THAT(Kept(), IsEmpty());
}

// Half of it in the file, and half on a terminal, is not what anybody wants to keep.
TEST_F(ContinueOutput, StaysAfterTheEndWhenTheRestWentElsewhere) {
  Interrupted("> out");
  EXPECT_THAT(To("| cat > rest", {"continue", "1"}).err,
              HasSubstr("to print all of them: fanmill continue 1 --all-output\n"));
  EXPECT_EQ(To("> out", {"continue", "1", "--all-output"}).exit_code, 0);
  EXPECT_EQ(TextOf("out"), OutOf(Numbers(1, 5)));
  ExpectEachRanOnce();
  EXPECT_THAT(Kept(), IsEmpty());
}

// Ctrl-C stops a sort before it has printed anything.
TEST_F(ContinueOutput, StaysWhenTheReaderMayHaveBeenStoppedDuringTheLastTask) {
  const std::string task =
      "echo {} >> ran; [ {} = 2 ] || echo out {}; until [ {} = 1 ] || [ -e go ]; do sleep 0.01; "
      "done";
  const Finished run =
      InterruptedAt("2", "| cat > out", {"run", "-j1", "--shell", task, ":::", "1", "2"});
  EXPECT_THAT(run.err, HasSubstr("to print all outputs again: fanmill continue 1 --all-output\n"));
  EXPECT_THAT(To("| cat > rest", {"continue", "1"}).err,
              HasSubstr("to print all of them: fanmill continue 1 --all-output\n"));
  EXPECT_EQ(To("| cat > out", {"continue", "1", "--all-output"}).exit_code, 0);
  EXPECT_EQ(TextOf("out"), OutOf({"1"}));
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(ContinueOutput, StaysWhenCtrlCCameDuringTheLastTask) {
  const std::string task = "echo {} >> ran; until [ -e go ]; do sleep 0.01; done; echo out {}";
  InterruptedAt("1", "| cat > out", {"run", "-j1", "--shell", task, ":::", "1", "2"});
  const Finished rest = InterruptedAt("2", "> rest", {"continue", "1"});
  EXPECT_THAT(rest.err, HasSubstr("to print all of them: fanmill continue 1 --all-output"));
  EXPECT_EQ(To("> all", {"continue", "1", "--all-output"}).exit_code, 0);
  EXPECT_EQ(TextOf("all"), OutOf({"1", "2"}));
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(ContinueOutput, KeepsItsOrderWhenAllOfItIsPrinted) {
  Interrupted("| cat > out", {"-k"});
  To("> all", {"continue", "--all-output"});
  EXPECT_EQ(TextOf("all"), OutOf(Numbers(1, 5)));
}

TEST_F(ContinueOutput, OfEarlierRoundsIsPrintedBeforeThatOfTheFailedTasks) {
  const std::string task = "echo out {}; [ {} != b ] || [ -e " + folder_ + "/go ]";
  const Finished run =
      To("> out", {"run", "-k", "--tag", "--joblog", "log", "--shell", task, ":::", "a", "b", "c"});
  EXPECT_THAT(run.err, HasSubstr("failed tasks again: fanmill continue 1 --failed >> out"));
  Open();
  const Finished rest = To("> out", {"continue", "1", "--failed"});
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_EQ(TextOf("out"), "a\tout a\nb\tout b\nc\tout c\nb\tout b\n");
  EXPECT_EQ(CountLines("log"), 1 + 3 + 1) << TextOf("log");
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(ContinueOutput, ThatIsNotStoredIsMissedAloudAndTheRestIsPrinted) {
  Interrupted("> out", {"-u"});
  const Finished refused = To("> out", {"continue"});
  EXPECT_EQ(refused.exit_code, 2);
  EXPECT_THAT(refused.err, AllOf(HasSubstr("-u does not store them"),
                                 HasSubstr("To get only the rest: fanmill continue 1 >> out")));
  EXPECT_EQ(To(">> out", {"continue", "1"}).exit_code, 0);
  EXPECT_EQ(TextOf("out"), OutOf({"4", "5"}));
}

// 20 MB, of which the disk would have no use.
TEST_F(ContinueOutput, ThatWentToDevNullIsNotStored) {
  To("> /dev/null",
     {"run", "--array", "1-200", "--shell", "head -c 100000 /dev/zero; [ {} != 200 ]"});
  EXPECT_THAT(To("> /dev/null", {"continue", "1", "--all-output"}).err,
              HasSubstr("running again, because the output is no longer stored: task"));
}

TEST_F(ContinueOutput, OfWhichPartWasDeletedComesFromTasksThatRunAgain) {
  Interrupted("| cat > out");
  DeleteFirstOutput();
  const Finished all = To("> out", {"continue", "1", "--all-output"});
  EXPECT_EQ(all.exit_code, 0) << all.err;
  EXPECT_THAT(all.err,
              HasSubstr("running again, because the output is no longer stored: task 1\n"));
  EXPECT_THAT(TextOf("out"), AllOf(HasSubstr("out 1\n"), HasSubstr(OutOf({"2", "3"}))));
  EXPECT_EQ(CountLines("out"), 5);
  ExpectRan(5, "1");
}

TEST_F(ContinueOutput, OfWhichPartWasDeletedIsStillThereForTheAskingWhenAllTasksHaveEnded) {
  Interrupted("| cat > out", {"-k"});
  EXPECT_EQ(To("| cat > out", {"continue", "1"}).exit_code, 0);
  DeleteFirstOutput();
  const Finished all = To("| cat > out", {"continue", "1", "--all-output"});
  EXPECT_EQ(TextOf("out"), OutOf(Numbers(1, 5))) << all.err;
  ExpectRan(5, "1");
  EXPECT_THAT(Kept(), IsEmpty());
}

TEST_F(ContinueOutput, InADirectoryIsNamedWhenItIsTypedAgainAndWrittenAgainWhenItIsGone) {
  Interrupted("", {"--results", "res"});
  const Finished typed = To("", {"run", "--results", "res", "echo", ":::", "1"});
  EXPECT_EQ(typed.exit_code, 2);
  EXPECT_THAT(typed.err, HasSubstr("--results res: it has the results of run 1, which can be "
                                   "resumed: fanmill continue 1\n"));
  std::filesystem::remove_all(folder_ + "/res");
  const Finished rest = To("", {"continue", "1"});
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  EXPECT_EQ(CountLines("res/index.jsonl"), 5);
  for (const std::string& number : Numbers(1, 5)) {
    EXPECT_EQ(TextOf("res/000/00000" + number + ".out"), OutOf({number}));
  }
  ExpectEachRanOnce();
}

// More values than the ventilator takes in at once, so that the list is needed again.
TEST_F(ContinueOutput, OfAListThatOnlyItsShellHadGoesOnWhenItIsGivenAgain) {
  std::ofstream list(folder_ + "/list");
  for (const std::string& value : Numbers(1, 900))
    list << value << "," << std::string(100'000, '-') << "\n";
  list.close();
  const std::string task = "echo {1} >> ran; while ! [ -e go ]; do sleep 0.01; done";
  RunningCommand run =
      StartTo("9< list > out", {"run", "-j1", "--csv", "-a", "/dev/fd/9", "--shell", task});
  ASSERT_TRUE(WaitUntil([this] { return HasRun("1"); })) << run.Err();
  kill(std::stoi(TextOf("pid")), SIGTERM);
  EXPECT_THAT(run.Wait().err, HasSubstr("to resume: fanmill continue 1 -a <(...) >> out"));
  Open();
  const Finished without = To("> out", {"continue", "1"});
  EXPECT_EQ(without.exit_code, 2);
  EXPECT_THAT(without.err, HasSubstr("to resume: fanmill continue 1 -a <(...) >> out"));
  const Finished rest = To("> out", {"continue", "1", "-a", "list"});
  EXPECT_EQ(rest.exit_code, 0) << rest.err;
  ExpectRan(900, "1");
}

}  // namespace
}  // namespace fanmill
