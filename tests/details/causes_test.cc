// Failures with one cause become one line, whatever values and numbers they print. R142
#include "lib/details/causes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lib/details/error_line.h"
#include "lib/details/failure_groups.h"
#include "lib/details/limits.h"

namespace fanmill {
namespace {

using testing::ElementsAre;

class Causes : public testing::Test {
 protected:
  // The value of a task is its number.
  void Fail(uint64_t task, int code, const std::string& err, uint32_t worker = 1) {
    const std::string line = MarkErrorLine(err, OwnValuesOf({}, std::to_string(task)));
    const uint32_t group = groups_.GroupOf(pb::FAILED, code, line);
    groups_.AddAttempt(group, worker, "h" + std::to_string(worker));
    groups_.TakeBackAttempt(group, worker);
    groups_.AddTask(group, task, 1);
  }
  pb::BatchDetails Details() const {
    pb::BatchDetails details;
    groups_.Pack(details);
    return details;
  }
  std::vector<std::string> Lines() const {
    std::vector<std::string> lines;
    for (const FailureCause& cause : CausesOf(Details())) {
      lines.push_back(std::to_string(cause.failed) + " " + cause.why + ": " + cause.line);
    }
    return lines;
  }

  FailureGroups groups_;
};

TEST_F(Causes, LeaveOutWithdrawnTasks) {  // R234
  Fail(0, 1, "alas");
  for (const uint64_t task : {1, 2, 3})
    groups_.AddTask(groups_.GroupOf(pb::CANCELLED, 0, ""), task, 0);
  EXPECT_THAT(CausesOf(Details(), 0).at(0).tasks, ElementsAre(1, 2, 3));
  EXPECT_EQ(CausesOf(Details(), 1).at(0).failed, 2u);
  EXPECT_THAT(CausesOf(Details(), 1).at(0).tasks, ElementsAre());
  for (const uint64_t withdrawn : {3, 4}) {
    EXPECT_THAT(CausesOf(Details(), withdrawn),
                ElementsAre(testing::Field(&FailureCause::line, "alas")));
  }
}

TEST_F(Causes, TwoThousandFailuresForThreeCausesAreThreeLines) {
  for (uint64_t task = 0; task < 2000; ++task) {
    const std::string value = std::to_string(task);
    if (task % 2 == 1) {
      Fail(task, 1, "line 1: photo" + value + ".jpg: error 17");  // tasks 1 and 17 match twice
    } else if (task % 10 == 0) {
      Fail(task, 1, "disk 20 is full");
    } else {
      Fail(task, 2, "pid " + std::to_string(50'000 + task) + " on 4 cores gave up on " + value);
    }
  }
  EXPECT_THAT(Lines(), ElementsAre("1000 exit code 1: line 1: photo{}.jpg: error 17",
                                   "800 exit code 2: pid {*} on 4 cores gave up on {}",
                                   "200 exit code 1: disk 20 is full"));
  EXPECT_THAT(CausesOf(Details())[0].tasks, ElementsAre(1, 3, 5, 7, 9, 11, 13, 15, 17, 19));
}

TEST_F(Causes, ShowTheValueOfASingleTask) {
  Fail(7, 1, "cannot open 7");
  EXPECT_THAT(Lines(), ElementsAre("1 exit code 1: cannot open 7"));
}

TEST_F(Causes, KeepAFewDifferentNumbersApart) {
  for (uint64_t task = 0; task < 30; ++task) Fail(task, 22, task < 20 ? "HTTP 404" : "HTTP 503");
  EXPECT_THAT(Lines(), ElementsAre("20 exit code 22: HTTP 404", "10 exit code 22: HTTP 503"));
}

TEST_F(Causes, MergeRandomNamesWithoutADigitIntoTheOthers) {
  for (uint64_t task = 0; task < 40; ++task) {
    const std::string name =
        task % 4 == 0 ? std::string(1 + task, 'q') : "x" + std::to_string(100 + task);
    Fail(task, 1, "cannot open /tmp/job_" + name + ": disk full");
  }
  Fail(40, 1, "cannot open /tmp/job_two words: disk full");
  EXPECT_THAT(Lines(), ElementsAre("40 exit code 1: cannot open /tmp/job_{*}: disk full",
                                   "1 exit code 1: cannot open /tmp/job_two words: disk full"));
}

TEST_F(Causes, CountEachHostAndPutRepeatedAttemptsLast) {
  for (int i = 0; i < 9; ++i) groups_.AddAttempt(groups_.GroupOf(pb::TIMED_OUT, 0, ""), 4, "");
  for (const uint32_t worker : {1, 2, 2}) Fail(100 + worker, 3, "no", worker);
  const std::vector<FailureCause> causes = CausesOf(Details());
  ASSERT_EQ(causes.size(), 2u);
  ASSERT_EQ(causes[0].hosts.size(), 2u);
  EXPECT_EQ(causes[0].hosts[0].host, "h2");
  EXPECT_EQ(causes[0].hosts[0].failed, 2u);
  EXPECT_EQ(causes[1].why, "stopped after its --timeout");
  EXPECT_EQ(causes[1].repeated, 9u);
  EXPECT_EQ(causes[1].hosts[0].host, "worker 4");
}

TEST_F(Causes, CountEveryFailureAtTheLimitsOfGroupsAndWorkers) {
  for (uint32_t task = 0; task < 5000; ++task) {
    Fail(task, static_cast<int>(task % 100), std::string(1 + task % 250, 'x'), task);
  }
  const pb::BatchDetails details = Details();
  ASSERT_EQ(static_cast<size_t>(details.failures_size()), kFailureGroupsMax);
  const std::vector<FailureCause> causes = CausesOf(details);
  uint64_t failed = 0;
  for (const FailureCause& cause : causes) failed += cause.failed;
  EXPECT_EQ(failed, 5000u);
  EXPECT_EQ(causes[0].why, "other causes");
  EXPECT_EQ(causes[0].hosts.size(), kWorkersPerGroupMax);
  EXPECT_EQ(causes[0].tasks.size(), kTasksPerGroupMax);
  EXPECT_EQ(causes[1].why, "exit code 48");
  EXPECT_TRUE(causes[1].lines_differ);
}

}  // namespace
}  // namespace fanmill
