// The session's part in files: it announces waiting tasks, and holds a result back for its upload.
#include "lib/core/limits.h"
#include "lib/core/outcome_code.h"
#include "tests/worker/stage.h"
#include "worker/files/store_outage.h"
#include "worker/files/upload_limit.h"

namespace fanmill {
namespace {

class Uploads : public ::testing::Test {
 protected:
  static constexpr uint64_t kUpload = 99;

  // One task ends, and its files are on their way.
  void End(pb::Status status = pb::OK) {
    stage_.Join();
    stage_.HearChunk(1, 0, 1);
    stage_.HearSpec(1);
    TaskOutcome outcome = Outcome(1, 0, status, "text");
    outcome.upload = kUpload;
    stage_.HearOutcome(0, outcome);
    ASSERT_FALSE(stage_.Said(pb::Envelope::kResults).has_results());
  }
  pb::ResultChunk ResultAfter(const Uploaded& uploaded) {
    stage_.Hear(Channel::kExecutor, uploaded);
    return stage_.Said(pb::Envelope::kResults).results();
  }
  bool IsReportedAsFinished() {
    stage_.AskReport();
    return stage_.Said(pb::Envelope::kLeaseReport).lease_report().held(0).finished();
  }

  Stage stage_{StageOptions(1)};
};

TEST_F(Uploads, TasksWithAttachmentsAreAnnouncedAndRunOneByOne) {  // R181
  stage_.Join();
  stage_.HearChunk(1, 0, 3, [](pb::TaskChunk& chunk) {
    for (const char* attachment : {"a", "b", "c"}) chunk.add_attachment(attachment);
  });
  stage_.HearSpec(1);
  EXPECT_EQ(stage_.SaidLocal<FetchAhead>().at(0).attachments, (Lines{"a", "b", "c"}));
  stage_.HearRan(0, 1, 0, 1, Micros(1));
  const RunTasks next = stage_.SaidLocal<RunTasks>().at(0);
  ASSERT_EQ(next.tasks.size(), 1U);
  EXPECT_EQ(next.tasks[0].attachment, "b");
}

TEST_F(Uploads, AResultWaitsForItsFilesButItsSlotDoesNot) {  // R183
  End();
  EXPECT_FALSE(IsReportedAsFinished());
  stage_.HearChunk(2, 1, 1);
  EXPECT_EQ(stage_.SaidLocal<RunTasks>().size(), 1U);
  const pb::ResultChunk result = ResultAfter({kUpload, Chunk(1), "files"});
  EXPECT_TRUE(result.status().empty());
  EXPECT_EQ(result.attachment(0), "files");
  EXPECT_EQ(result.bytes(), "text");
  EXPECT_TRUE(IsReportedAsFinished());
}

TEST_F(Uploads, ATaskFailsIfItsFilesCannotBeSent) {  // R183
  End();
  const pb::ResultChunk result = ResultAfter({kUpload, Chunk(1), "", 0, "unreadable"});
  EXPECT_EQ(result.status(0), pb::FAILED);
  EXPECT_EQ(result.code(0), kOutputLostCode);
  EXPECT_EQ(result.bytes(), "textunreadable\n");
}

TEST_F(Uploads, AFailedTaskKeepsItsStatusIfItsFilesCannotBeSent) {  // R184
  End(pb::TIMED_OUT);
  const pb::ResultChunk result = ResultAfter({kUpload, Chunk(1), "", 0, "unreadable"});
  EXPECT_EQ(result.status(0), pb::TIMED_OUT);
  EXPECT_EQ(result.bytes(), "textunreadable\n");
}

TEST_F(Uploads, ADroppedChunkStopsItsUpload) {  // R183
  End();
  stage_.HearVerdict(1, pb::DROP);
  EXPECT_EQ(stage_.SaidLocal<OutputDone>().at(0).handle, kUpload);
  EXPECT_EQ(ResultAfter({kUpload, Chunk(1), "files"}).batch(), 0U);
}

TEST_F(Uploads, AHeartbeatHasTheStallsUpToItsLimits) {  // R224
  stage_.Join();
  const auto heartbeat_with = [this](const std::map<uint32_t, std::string>& stalls) {
    stage_.session.SetStalls(stage_.now, stalls);
    stage_.Wait(Seconds(1));
    return stage_.Said(pb::Envelope::kHeartbeat).heartbeat();
  };
  std::map<uint32_t, std::string> stalls;
  for (int i = 0; i <= kStallsMax; ++i) stalls[i + 7] = std::string(kStallBytesMax + 1, 'x');
  const pb::Heartbeat full = heartbeat_with(stalls);
  ASSERT_EQ(full.stalls_size(), kStallsMax);
  EXPECT_EQ(full.stalls(0).batch(), 7U);
  EXPECT_EQ(full.stalls(0).why(), std::string(kStallBytesMax, 'x'));
  EXPECT_EQ(heartbeat_with({}).stalls_size(), 0);
}

TEST(StoreOutage, KeepsItsFirstReasonWhileItHoldsAndEndsByItself) {  // R224
  const auto at = [](int ms) { return Instant(Millis(ms)); };
  StoreOutage outage;
  EXPECT_EQ(outage.Why(at(0)), "");
  outage.Note(at(0), "a");
  outage.Note(at(900), "a");
  outage.Note(at(1800), "b");
  EXPECT_EQ(outage.Why(at(1800)), "a");
  outage.Note(at(1900), "b");
  EXPECT_EQ(outage.Why(at(3899)), "b");
  EXPECT_EQ(outage.Why(at(3900)), "");
}

// Fills the limit ten times, and returns its room after that.
uint32_t RoomAfterRounds(UploadLimit& limit, Duration took, Duration round_trip) {
  for (int round = 0; round < 10; ++round) {
    const uint32_t room = limit.Room();
    for (uint32_t i = 0; i < room; ++i) limit.OnStart(1);
    for (uint32_t i = 0; i < room; ++i) limit.OnEnd(1, took, round_trip);
  }
  return limit.Room();
}

TEST(UploadLimit, GrowsWithDistanceAndSyncsButNotOnAFullLink) {  // R183
  UploadLimit limit(2);
  EXPECT_EQ(RoomAfterRounds(limit, Seconds(1), Millis(1)), 2u);
  EXPECT_EQ(RoomAfterRounds(limit, Seconds(1), Millis(500)), 2 + kExtraUploadsMax);
  EXPECT_EQ(RoomAfterRounds(limit, Seconds(3), Millis(500)), 2u);
  EXPECT_EQ(RoomAfterRounds(limit, Millis(40), Millis(0)), 2u);
  EXPECT_EQ(RoomAfterRounds(limit, Millis(40), Millis(1)), 2 + kExtraUploadsMax);
  limit.OnStart(kExtraUploadBytesMax);
  EXPECT_EQ(limit.Room(), 1u);
}

}  // namespace
}  // namespace fanmill
