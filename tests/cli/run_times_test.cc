// The costs of --expect-from JOBLOG and --expect size.
#include "batch/input/run_times.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "batch/input/joblog_reader.h"
#include "tests/cli/made_commands.h"
#include "tests/os/temp_dir.h"

namespace fanmill::cli {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr char kLogHeader[] =
    "Seq\tHost\tStarttime\tJobRuntime\tSend\tReceive\tExitval\tSignal\tCommand\n";

std::string LogLine(const std::string& seconds, const std::string& command, int exitval = 0) {
  return "1\t:\t17.5\t   " + seconds + "\t0\t0\t" + std::to_string(exitval) + "\t0\t" + command +
         "\n";
}

Made MakeFromLog(const std::string& log, Words words) {
  const TempDir folder;
  WriteFile(folder / "log", log);
  words.insert(words.begin(), {"--expect-from", folder / "log"});
  return Make(words);
}

TEST(RunTimes, MatchTasksInAnyOrderAndGiveANewTaskTheMedian) {
  const std::string log =
      kLogHeader + LogLine("1", "job a") + LogLine("9000.5", "job b") + LogLine("3", "job c");
  EXPECT_THAT(MakeFromLog(log, {"job", ":::", "new", "b", "a"}).costs,
              ElementsAre(Seconds(3), Millis(9'000'500), Seconds(1)));
}

TEST(RunTimes, TakeTheLastSuccessAndAFailureOnlyAsALowerBound) {
  const std::string log = kLogHeader + LogLine("4", "job a") + LogLine("5", "job a") +
                          LogLine("1", "job a", 1) + LogLine("0.1", "job b", 1) +
                          LogLine("60", "job c", -1) + LogLine("0.000", "job d");
  EXPECT_THAT(MakeFromLog(log, {"job", ":::", "a", "b", "c", "d"}).costs,
              ElementsAre(Seconds(5), Seconds(4), Seconds(60), Millis(1)));
}

TEST(RunTimes, IgnoreTheStyleOfQuoting) {
  using std::string_literals::operator""s;
  const std::string log = kLogHeader + LogLine("1", R"(job x'it'"'"'s')") +
                          LogLine("2", R"(job 'xa'$'\x0a''b')") + LogLine("3", "job x'c\0\td'"s) +
                          LogLine("4", R"(job xe\ f)");
  EXPECT_THAT(MakeFromLog(log, {"job", "x{}", ":::", "it's", "a\nb", "c\n\td", "e f"}).costs,
              ElementsAre(Seconds(1), Seconds(2), Seconds(3), Seconds(4)));
}

TEST(RunTimes, MatchAScriptWithAndWithoutItsShell) {
  const std::string log = kLogHeader + LogLine("1", "sort 'a b' | uniq") +
                          LogLine("2", "sh -c 'sort c | uniq'") + LogLine("7", "other");
  EXPECT_THAT(MakeFromLog(log, {"--shell", "sort {} | uniq", ":::", "a b", "c"}).costs,
              ElementsAre(Seconds(1), Seconds(2)));
}

TEST(RunTimes, MatchWhicheverSlotTheTaskHadAndGiveEachNumberOfAnArrayItsCost) {
  const std::string log = kLogHeader + LogLine("1", "job 3 5 1") + LogLine("2", "job 1 6 2");
  const Made made = MakeFromLog(log, {"--array", "5-6", "job", "{%}", "{}", "{#}"});
  EXPECT_THAT(made.costs, ElementsAre(Seconds(1), Seconds(2)));
  EXPECT_FALSE(made.range.has_value());
}

TEST(RunTimes, MatchTheValuesOfATool) {
  const std::string log = kLogHeader + LogLine("1", "'a b'") + LogLine("2", "c");
  EXPECT_THAT(MakeFromLog(log, {"--tool", "cat", ":::", "a b", "c"}).costs,
              ElementsAre(Seconds(1), Seconds(2)));
}

TEST(RunTimes, FindTheColumnsByEachHeaderAndSkipATornLastLine) {
  const std::string log =
      "\xef\xbb\xbfJobRuntime\tExitval\tSignal\tCpuTime\tPeakMemory\tCommand\r\n"
      "1\t0\t0\tNA\tNA\tjob a\r\n\r\n" +
      (kLogHeader + LogLine("2", "job b")) + "3\t:\t17.5\t  4";
  EXPECT_THAT(MakeFromLog(log, {"job", ":::", "a", "b"}).costs,
              ElementsAre(Seconds(1), Seconds(2)));
}

TEST(RunTimes, ReadALogThatASpreadsheetHasSaved) {
  const std::string log =
      "\"JobRuntime\"\tExitval\tSignal\tCommand\r\" 1\"\t0.0\t0\t\"job \"\"a\"\"\"\r2\t0\t0\tjob "
      "b\r";
  EXPECT_THAT(MakeFromLog(log, {"job", ":::", "a", "b"}).costs,
              ElementsAre(Seconds(1), Seconds(2)));
}

TEST(RunTimes, RefuseWhatIsNoJoblogOfTheseTasks) {
  const auto error = [](const std::string& log) {
    return MakeFromLog(log, {"job", ":::", "a", "b"}).error;
  };
  EXPECT_THAT(error(kLogHeader + LogLine("1", "gzip a")),
              AllOf(HasSubstr("other commands"), HasSubstr("gzip a"), HasSubstr("job a")));
  EXPECT_THAT(error(kLogHeader), HasSubstr("has no finished tasks"));
  EXPECT_THAT(error("a\nb\n"), HasSubstr("is not a joblog"));
  EXPECT_THAT(error(kLogHeader + LogLine("1,5", "job a")),
              AllOf(HasSubstr("line 2"), HasSubstr("'1,5'")));
  EXPECT_THAT(error(std::string(kJoblogLineBytesMax + 1, 'x')), HasSubstr("is longer than"));
}

TEST(RunTimes, HoldALimitedNumberOfTasks) {
  RunTimes times("batch 1");
  for (size_t i = 0; i < kRunTimesMax; ++i) ASSERT_TRUE(times.Add("", Seconds(1), true).ok());
  EXPECT_THAT(times.Add("", Seconds(1), true).message(), HasSubstr("batch 1 has more than"));
}

TEST(ExpectSize, RanksTasksByTheFilesInTheirDirectory) {
  const TempDir folder;
  WriteFile(folder / "small", "x");
  WriteFile(folder / "large", std::string(500, 'x'));
  const Made made = Make({"--expect", "size", "--cwd", folder / "", "job", ":::", "small", "large",
                          "missing", ":::+", "1", folder / "small", "."});
  EXPECT_THAT(made.costs, ElementsAre(Micros(2), Micros(502), Micros(1)));
  EXPECT_TRUE(made.spec.costs_only_rank());
}

}  // namespace
}  // namespace fanmill::cli
