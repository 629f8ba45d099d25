#include "batch/output/joblog.h"

#include <gmock/gmock.h>

#include "absl/strings/str_cat.h"
#include "tests/cli/output/results.h"
#include "tests/os/temp_dir.h"

namespace fanmill::cli {
namespace {

using ::testing::HasSubstr;

constexpr char kColumns[] =
    "Seq\tHost\tStarttime\tJobRuntime\tSend\tReceive\tExitval\tSignal\tCommand\n";
constexpr char kUsageColumns[] =
    "Seq\tHost\tStarttime\tJobRuntime\tSend\tReceive\tExitval\tSignal\tCpuTime\tPeakMemory\tCommand"
    "\n";

Duration At1000Seconds() { return Seconds(1000); }

client::Result With(pb::Status status, int32_t code) {
  client::Result result = Ended(0);
  result.status = status;
  result.code = code;
  return result;
}

TEST(Joblog, HasALineForEachTaskAsGnuParallelWritesIt) {
  TempDir directory;
  WriteFile(directory / "log", "old\n");
  TaskWords words;
  words.command = [](uint64_t task, uint32_t slot, std::string_view payload) {
    return absl::StrCat("sleep '", std::string(payload), "' ", task, " ", slot);
  };
  auto log = Joblog::Open(directory / "log", words, At1000Seconds);
  ASSERT_TRUE(log.ok()) << log.status();
  EXPECT_EQ(ReadFile(directory / "log"), kColumns);
  const std::string payload = "a\nb";
  client::Result result = Ended(6, "four", "err");
  result.run = Micros(1'234'567);
  EXPECT_TRUE((*log)->Take(Part(6, "part"), &payload).ok());
  EXPECT_TRUE((*log)->Take(result, &payload).ok());
  EXPECT_TRUE((*log)->Take(Ended(7), nullptr).ok());
  EXPECT_TRUE((*log)->Flush(false).ok());
  EXPECT_EQ(
      ReadFile(directory / "log"),
      absl::StrCat(kColumns, "7\t:\t998.765\t     1.235\t0\t11\t0\t0\tsleep 'a'$'\\x0a''b' 6 1\n",
                   "8\t:\t1000.000\t     0.000\t0\t0\t0\t0\t\n"));
}

TEST(Joblog, NamesTheWorkersHost) {
  TempDir directory;
  TaskWords words;
  words.host = [](const client::Result& result) { return absl::StrCat("host", result.worker); };
  auto log = Joblog::Open(directory / "log", words, At1000Seconds);
  ASSERT_TRUE(log.ok());
  EXPECT_TRUE((*log)->Take(Ended(0), nullptr).ok());
  EXPECT_TRUE((*log)->Flush(false).ok());
  EXPECT_THAT(ReadFile(directory / "log"), HasSubstr("\n1\thost1\t"));
}

TEST(Joblog, TellsEveryWayToFailByExitvalOrSignal) {
  const struct {
    client::Result result;
    const char* columns;
  } all[] = {{With(pb::OK, 0), "\t0\t0\t\n"},          {With(pb::FAILED, 3), "\t3\t0\t\n"},
             {With(pb::SIGNALLED, 9), "\t0\t9\t\n"},   {With(pb::TIMED_OUT, 0), "\t-1\t15\t\n"},
             {With(pb::CANCELLED, 0), "\t-1\t15\t\n"}, {With(pb::NOT_STARTED, 0), "\t127\t0\t\n"},
             {With(pb::LOST, 0), "\t-1\t0\t\n"}};
  for (const auto& each : all) {
    TempDir directory;
    const TaskWords words;
    auto log = Joblog::Open(directory / "log", words, At1000Seconds);
    ASSERT_TRUE(log.ok());
    EXPECT_TRUE((*log)->Take(each.result, nullptr).ok());
    EXPECT_TRUE((*log)->Flush(false).ok());
    EXPECT_THAT(ReadFile(directory / "log"), HasSubstr(each.columns)) << each.result.status;
  }
}

TEST(Joblog, GoesOnWhereItWasTornAndHasEachTaskOnce) {
  TempDir directory;
  const TaskWords words;
  const std::string line = "2\t:\t1000.000\t     0.000\t0\t0\t0\t0\t\n";
  WriteFile(directory / "log", kColumns + line + "3\t:\t10");
  {
    auto log = Joblog::Open(directory / "log", words, At1000Seconds, 1);
    ASSERT_TRUE(log.ok()) << log.status();
    for (const uint64_t task : {1, 2}) EXPECT_TRUE((*log)->Take(Ended(task), nullptr).ok());
    EXPECT_TRUE((*log)->Flush(true).ok());
  }
  const std::string both = kColumns + line + "3" + line.substr(1);
  EXPECT_EQ(ReadFile(directory / "log"), both);
  {
    auto log = Joblog::Open(directory / "log", words, At1000Seconds, 2);
    EXPECT_TRUE((*log)->Take(Ended(1), nullptr).ok());
    EXPECT_TRUE((*log)->Flush(false).ok());
  }
  {
    auto log = Joblog::Open(directory / "log", words, At1000Seconds, 2);
    EXPECT_TRUE((*log)->Take(Ended(1), nullptr).ok()) << "it has its second line";
    EXPECT_TRUE((*log)->Flush(false).ok());
  }
  EXPECT_EQ(ReadFile(directory / "log"), both + line);
  EXPECT_TRUE(Joblog::Open(directory / "new", words, At1000Seconds, 1).ok());
  EXPECT_EQ(ReadFile(directory / "new"), kColumns);
}

TEST(Joblog, InsertsTheUsageBeforeTheCommandAndMarksUnknownValues) {  // R160
  TempDir directory;
  TaskWords words;
  words.command = [](uint64_t, uint32_t, std::string_view) { return "work"; };
  auto log = Joblog::Open(directory / "log", words, At1000Seconds, 0, true);
  ASSERT_TRUE(log.ok());
  client::Result measured = Ended(0);
  measured.cpu = Millis(1250);
  measured.peak_bytes = uint64_t{5} << 30;
  const std::string payload;
  for (const auto& result : {measured, Ended(1)}) EXPECT_TRUE((*log)->Take(result, &payload).ok());
  EXPECT_TRUE((*log)->Flush(false).ok());
  EXPECT_EQ(ReadFile(directory / "log"),
            absl::StrCat(kUsageColumns,
                         "1\t:\t1000.000\t     0.000\t0\t0\t0\t0\t1.250\t5368709120\twork\n"
                         "2\t:\t1000.000\t     0.000\t0\t0\t0\t0\tNA\tNA\twork\n"));
}

TEST(Joblog, KeepsTheColumnsOfAFileThatItContinues) {
  TempDir directory;
  const TaskWords words;
  for (const bool has_usage : {false, true}) {
    const char* header = has_usage ? kUsageColumns : kColumns;
    WriteFile(directory / "log", header);
    auto log = Joblog::Open(directory / "log", words, At1000Seconds, 1, !has_usage);
    ASSERT_TRUE(log.ok());
    EXPECT_TRUE((*log)->Take(Ended(0), nullptr).ok());
    EXPECT_TRUE((*log)->Flush(false).ok());
    EXPECT_EQ(ReadFile(directory / "log"),
              absl::StrCat(header, "1\t:\t1000.000\t     0.000\t0\t0\t0\t0\t",
                           has_usage ? "NA\tNA\t\n" : "\n"));
  }
}

TEST(Joblog, SaysWhyItCannotBeWritten) {
  const TaskWords words;
  const auto nowhere = Joblog::Open("/nowhere/log", words);
  EXPECT_EQ(nowhere.status().code(), absl::StatusCode::kUnavailable);
  EXPECT_EQ(nowhere.status().message(), "could not write /nowhere/log: no such file or directory");
  const auto full = Joblog::Open("/dev/full", words);
  EXPECT_EQ(full.status().message(),
            "could not write /dev/full: no space left on device; free some space there");
}

}  // namespace
}  // namespace fanmill::cli
