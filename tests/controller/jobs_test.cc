// The records of the jobs of sbatch, and their list.
#include "tests/controller/fixture.h"

namespace fanmill {
namespace {

class JobsTest : public ControllerTest {
 protected:
  using Numbers = std::vector<uint32_t>;

  void SetUp() override {
    options_.reports_max = 1;
    options_.past_jobs_max = 3;
    options_.page_batches_max = 2;
    options_.clock.unix_offset = [] { return Seconds(1'000'000); };
    Boot();
    Assemble(1);
  }
  void Restart() {
    Boot();
    Give(1, Hello(pb::VENTILATOR, 1));
    Give(2, Hello(pb::SINK, 1));
    Give(101, WorkerHello(101, 1));
  }
  static pb::BatchProgress JobOf(uint32_t batch) {
    pb::BatchProgress progress = Progress(batch);
    progress.set_owner("alice");
    progress.mutable_job()->set_name("job" + std::to_string(batch));
    return progress;
  }
  void Fail(pb::BatchProgress progress) {
    Tell(progress);
    progress.set_started(true);
    progress.set_closed(true);
    Tell(progress);
    pb::BatchSummary summary = Closed(progress.batch(), 0, 1);
    summary.add_ends()->set_code(3);
    Summary(summary);
    Give(101, Account(101, progress.batch()));
  }
  Numbers Page(uint32_t from = 0) {
    pb::Envelope envelope = Command(pb::Command::STATUS);
    *envelope.mutable_command()->mutable_jobs() = request_;
    envelope.mutable_command()->set_batches_from(from);
    Give(900, envelope);
    Numbers batches;
    for (const pb::JobRecord& job : Answer().jobs()) batches.push_back(job.batch());
    return batches;
  }
  static pb::Ranges Only(uint32_t batch) {
    RangeSet batches;
    batches.Add(batch);
    return batches.Pack();
  }

  pb::JobsRequest request_;
};

TEST_F(JobsTest, ARecordOutlivesItsReportAndRestarts) {  // R244
  Fail(JobOf(1));
  for (uint32_t batch = 2; batch < 8; ++batch) {
    Restart();
    Fail(Progress(batch));
  }
  ASSERT_EQ(Page(), Numbers{1});
  EXPECT_EQ(Answer().jobs(0).phase(), pb::BATCH_FAILED);
  EXPECT_EQ(Answer().jobs(0).ends().at(0).code(), 3);
  const pb::BatchProgress old = Ask(pb::Command::STATUS, 1).batches(0);
  EXPECT_TRUE(old.only_phase() && old.has_job());
  EXPECT_EQ(old.name(), "job1");
  EXPECT_EQ(old.owner(), "alice");
}

TEST_F(JobsTest, ListsEndedJobsAlthoughTheReadingsOfTheWallClockDiffer) {  // R245
  options_.clock.unix_offset = [] {
    static Duration offset = Seconds(1'000'000);
    return offset += Micros(1);
  };
  Restart();
  Fail(JobOf(1));
  EXPECT_EQ(Page(), Numbers{1});
}

TEST_F(JobsTest, TheOldestRecordsGoWithTheirRows) {  // R244
  for (uint32_t batch = 1; batch <= 4; ++batch) Fail(JobOf(batch));
  const size_t rows = disk_.size() - forgotten_.size();
  for (uint32_t batch = 5; batch <= 9; ++batch) Fail(JobOf(batch));
  EXPECT_EQ(disk_.size() - forgotten_.size(), rows);
  options_.past_job_bytes_max = 1;
  Restart();
  EXPECT_EQ(Page(), (Numbers{6, 7}));
  Fail(JobOf(10));
  EXPECT_EQ(Page(), Numbers{10});
}

TEST_F(JobsTest, AStartedJobStaysAJobIfTheVentilatorHasForgottenIt) {  // R244
  Tell(JobOf(1));
  told_.clear();
  Restart();
  VentilatorBeats();
  Summary(Closed(1, 1));
  ASSERT_EQ(Page(), Numbers{1});
  EXPECT_EQ(Answer().jobs(0).phase(), pb::DONE);
  EXPECT_EQ(Answer().jobs(0).job().name(), "job1");
}

TEST_F(JobsTest, TheStatusHasOnlyTheMarkOfAJob) {  // R244
  pb::BatchProgress job = JobOf(1);
  job.mutable_job()->set_array(std::string(kJobArrayBytesMax, '1'));
  Tell(job);
  EXPECT_LT(Ask(pb::Command::STATUS).ByteSizeLong(), kProgressBytesMax);
  Fail(job);
  EXPECT_LT(Ask(pb::Command::STATUS).ByteSizeLong(), kProgressBytesMax);
  EXPECT_TRUE(Answer().batches(0).has_job());
}

TEST_F(JobsTest, ListsNothingUntilItKnowsTheExpectedJobs) {  // R245
  Tell(JobOf(1));
  *request_.mutable_expected() = Only(2);
  EXPECT_EQ(Page(), Numbers());
  EXPECT_FALSE(Answer().done());
  pb::BatchProgress held = JobOf(2);
  held.set_hold(true);
  Tell(held);
  ASSERT_EQ(Page(), (Numbers{1, 2}));
  EXPECT_EQ(Answer().jobs(1).wait_kind(), pb::WAIT_HELD);
  Restart();
  Page(2);
  EXPECT_FALSE(Answer().done());
}

TEST_F(JobsTest, AJobThatEndsBetweenTwoPagesIsInOneOfThem) {  // R245
  for (uint32_t batch = 1; batch <= 4; ++batch) Tell(JobOf(batch));
  Fail(JobOf(1));
  EXPECT_EQ(Page(), (Numbers{1, 2}));
  const uint32_t next = Answer().batches_next();
  Fail(JobOf(2));
  Fail(JobOf(4));
  EXPECT_EQ(Page(next), (Numbers{3, 4}));
  EXPECT_EQ(Answer().batches_next(), 0u);
}

TEST_F(JobsTest, AHoldOutranksOtherReasons) {  // R245
  pb::BatchProgress held = JobOf(1);
  held.set_hold(true);
  Tell(held);
  Ask(pb::Command::SHUTDOWN);
  ASSERT_EQ(Page(), Numbers{1});
  EXPECT_EQ(Answer().jobs(0).wait_kind(), pb::WAIT_HELD);
}

TEST_F(JobsTest, SelectsByAgeNumberAndName) {  // R245
  Fail(JobOf(1));
  Wait(Seconds(2));
  pb::BatchProgress array = JobOf(2);
  array.mutable_job()->set_array("1-3");
  Fail(array);
  Tell(JobOf(3));
  request_.set_ended_within_us(0);
  EXPECT_EQ(Page(), Numbers{3});
  request_.set_ended_within_us(1'000'000);
  EXPECT_EQ(Page(), (Numbers{2, 3}));
  request_.Clear();
  *request_.mutable_batches() = Only(1);
  EXPECT_EQ(Page(), Numbers{1});
  request_.set_adds_arrays(true);
  EXPECT_EQ(Page(), (Numbers{1, 2}));
  request_.add_names("job");
  EXPECT_EQ(Page(), Numbers());
  request_.add_names("job2");
  EXPECT_EQ(Page(), Numbers{2});
}

}  // namespace
}  // namespace fanmill
