// The details of a batch: what the sink folds (R142), and how a client asks for them (R143).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <numeric>

#include "lib/details/causes.h"
#include "lib/details/limits.h"
#include "tests/core/schema.h"
#include "tests/sink/rig.h"

namespace fanmill {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// The tasks of the chunk are one span in slot 2.
pb::Envelope Timed(pb::Envelope envelope, int64_t start_us, uint64_t run_us, uint64_t cost_us = 0) {
  pb::ResultChunk& results = *envelope.mutable_results();
  results.set_run_us(0, run_us);
  results.add_start_us(start_us);
  results.add_slot(2);
  results.add_span_tasks(static_cast<uint32_t>(results.tasks().count()));
  if (cost_us != 0) results.add_cost_us(cost_us);
  results.set_origin_unix_us(5'000'000);
  results.set_host("h1");
  return envelope;
}

pb::Envelope AskForDetails(pb::DetailsRequest::Extent extent, uint32_t batch = kBatch) {
  pb::Envelope read = Read(0, 0, 0, UINT32_MAX);
  read.mutable_read_request()->mutable_details()->set_batch(batch);
  read.mutable_read_request()->mutable_details()->set_extent(extent);
  return read;
}

uint64_t FilmSum(const google::protobuf::RepeatedField<uint64_t>& film) {
  return std::accumulate(film.begin(), film.end(), uint64_t{0});
}

class SinkDetails : public testing::Test {
 protected:
  explicit SinkDetails(LedgerOptions options = {}) : rig_(std::move(options)) { rig_.Join(); }

  void Add(pb::Envelope results) {
    rig_.Say(Channel::kResults, std::move(results));
    rig_.Sync();
  }
  void Add(const pb::BatchFacts& facts) {
    rig_.Say(Channel::kFacts, Facts(facts));
    rig_.Sync();
    rig_.Sync();  // the batch may close
  }
  pb::BatchDetails Details(pb::DetailsRequest::Extent extent = pb::DetailsRequest::ALL,
                           uint32_t batch = kBatch) {
    rig_.Say(Channel::kFacts, AskForDetails(extent, batch), 9);
    pb::BatchDetails details;
    EXPECT_TRUE(details.ParseFromString(rig_.Replies().at(0).details()));
    return details;
  }
  // Tasks 0 to 2 succeed, task 3 does on its second attempt, and task 4 fails.
  void AddMixedTasks() {
    Add(Timed(Oks(0, 3), 1000, 100, 50));
    Add(Timed(Failed(3), 1300, 200, 50));
    pb::Envelope again = Timed(Oks(3, 1), 1500, 900, 100);
    again.mutable_results()->add_attempt(2);
    Add(again);
    Add(Timed(Failed(4), 2400, 300, 70));
    Add(Finalise(4));
  }

  Rig rig_;
};

TEST_F(SinkDetails, HaveEachAttemptWithItsFate) {  // R140, R142
  AddMixedTasks();
  Add(Timed(Oks(0, 3), 9000, 100));  // late
  Add(Timed(Failed(4), 9000, 100));
  const pb::BatchDetails details = Details();
  EXPECT_TRUE(details.every_attempt());
  ASSERT_EQ(details.attempts_size(), 6);
  EXPECT_EQ(TextOf(details.attempts(2)),
            "serial: 3 task: 2 tasks: 1 worker: 1 slot: 2 start_us: 1200 run_us: 100 cost_us: 50");
  EXPECT_EQ(details.attempts(3).fate(), pb::Attempt::REPEATED);
  EXPECT_EQ(details.attempts(5).fate(), pb::Attempt::ENDED_TASK);
  EXPECT_EQ(TextOf(details.last(0)), TextOf(details.attempts(5)));
  EXPECT_EQ(details.longest(0).task(), 3u);
  EXPECT_EQ(details.underestimated(0).task(), 3u);
  EXPECT_EQ(details.ok_after_retry(), 1u);
  EXPECT_EQ(details.last_start_us(), 2400u);
  EXPECT_EQ(details.origin_unix_us(), 5'000'000u);
  EXPECT_EQ(details.declared().ok_cost_us(), 250u);
  EXPECT_EQ(details.declared().ok_run_us(), 1200u);
  EXPECT_EQ(details.declared().failed_cost_us(), 70u);
  EXPECT_EQ(TextOf(details.declared().cells(0)), "declared: 20 measured: 24 tasks: 3");
  EXPECT_EQ(FilmSum(details.workers(0).worked_us()), 1200u);
  EXPECT_EQ(FilmSum(details.workers(0).in_vain_us()), 500u);
}

TEST_F(SinkDetails, ComeInThreeExtents) {  // R143
  AddMixedTasks();
  const pb::BatchDetails failures = Details(pb::DetailsRequest::FAILURES);
  EXPECT_EQ(failures.summary().ok(), 4u);
  EXPECT_EQ(failures.workers_size(), 0);
  ASSERT_EQ(failures.failures_size(), 1);
  EXPECT_EQ(TextOf(failures.failures(0)),
            "status: FAILED code: 9 line: \"alas!\" failed: 1 repeated: 1 attempt_min: 1 "
            "attempt_max: 1 tasks: 4 workers { number: 1 host: \"h1\" failed: 1 repeated: 1 }");
  const pb::BatchDetails live = Details(pb::DetailsRequest::LIVE);
  EXPECT_FALSE(live.every_attempt());
  EXPECT_EQ(live.attempts_size(), 4);
  EXPECT_EQ(TextOf(live.workers(0)),
            "number: 1 host: \"h1\" slots: 2 ok: 4 failed: 1 repeated: 1 ok_run_us: 1200 "
            "failed_run_us: 300 repeated_run_us: 200");
}

TEST_F(SinkDetails, OfAnUnknownBatchAreAnError) {  // R143
  rig_.Say(Channel::kFacts, AskForDetails(pb::DetailsRequest::ALL, 77), 9);
  const pb::ReadReply reply = rig_.Replies().at(0);
  EXPECT_EQ(reply.batch(), 77u);
  EXPECT_EQ(reply.error_kind(), pb::UNKNOWN_BATCH);
}

TEST_F(SinkDetails, DoNotReplaceAReadThatWaits) {  // R143
  rig_.Say(Channel::kFacts, Read(0, 1'000'000), 9);
  Details();
  Add(Oks(0, 1));
  EXPECT_THAT(Jot(rig_.Replies().at(0)), ElementsAre("task 0 ok"));
}

TEST_F(SinkDetails, NameTheCauseOfALostTask) {  // R142
  pb::BatchFacts facts = Finalise(2, 3, pb::LOST);
  facts.mutable_finalise(0)->set_cause("its worker died");
  Add(facts);
  const std::vector<FailureCause> causes = CausesOf(Details());
  ASSERT_EQ(causes.size(), 1u);
  EXPECT_EQ(causes[0].why + ": " + causes[0].line, "given up: its worker died");
  EXPECT_THAT(causes[0].tasks, ElementsAre(2));
}

TEST_F(SinkDetails, AreInTheResultsToo) {  // R140, R141
  Add(Timed(Oks(0, 3), 1000, 100, 50));
  pb::Envelope failed = Timed(Failed(3), 1300, 200);
  failed.mutable_results()->add_error_line("\1\2x\3: bad");
  Add(failed);
  Add(Finalise(3));
  rig_.Say(Channel::kFacts, Read(0), 9);
  const pb::ReadReply reply = rig_.Replies().at(0);
  ASSERT_EQ(reply.rows_size(), 2);
  EXPECT_THAT(TextOf(reply.rows(0)), HasSubstr("cost_us: 50 began_us: 1000"));
  EXPECT_EQ(reply.rows(1).error_line(), "\1\2x\3: bad");
}

TEST_F(SinkDetails, DropOlderAttemptsAboveTheLimit) {  // R142
  for (uint64_t first = 0; first < kEveryAttemptMax; first += 4) {
    rig_.Say(Channel::kResults, Timed(Oks(first, 4), static_cast<int64_t>(first), 1));
  }
  rig_.Sync();
  EXPECT_EQ(static_cast<size_t>(Details().attempts_size()), kEveryAttemptMax);
  Add(Timed(Oks(kEveryAttemptMax, 1), 1'000'000'000, 7));
  const pb::BatchDetails details = Details();
  EXPECT_FALSE(details.every_attempt());
  ASSERT_EQ(static_cast<size_t>(details.attempts_size()), kNewestSpansMax);
  EXPECT_EQ(details.attempts().rbegin()->serial(), kEveryAttemptMax + 1);
  const auto& film = details.workers(0).worked_us();
  EXPECT_LE(static_cast<size_t>(film.size()), kFilmStepsMax);
  EXPECT_EQ(film.at(0), kEveryAttemptMax);
  EXPECT_EQ(film.at(static_cast<int>(1'000'000'000 / details.film_step_us())), 7u);
}

TEST_F(SinkDetails, HaveOneEntryForAllWorkersAboveTheLimit) {  // R142
  for (uint32_t task = 0; task < kDetailedWorkersMax + 3; ++task) {
    pb::Envelope results = Timed(Oks(task, 1), -1, UINT64_MAX, 1);  // times that no clock has
    results.mutable_results()->set_worker(task + 1);
    Add(results);
  }
  const pb::BatchDetails details = Details();
  ASSERT_EQ(static_cast<size_t>(details.workers_size()), kDetailedWorkersMax + 1);
  EXPECT_EQ(details.workers(0).number(), 0u);
  EXPECT_EQ(details.workers(0).ok(), 3u);
}

TEST_F(SinkDetails, KeepTheFailuresWithoutTheirLinesAfterAPrune) {  // R109, R142
  AddMixedTasks();
  Add(Sealed(5));
  pb::Envelope prune = FromClient();
  prune.mutable_prune_request()->set_batch(kBatch);
  rig_.Say(Channel::kFacts, prune, 9);
  rig_.Sync();
  rig_.Restart();
  const pb::BatchDetails details = Details();
  EXPECT_FALSE(details.every_attempt());
  EXPECT_EQ(details.attempts_size(), 0);
  EXPECT_EQ(CausesOf(details).at(0).failed, 1u);
  EXPECT_EQ(CausesOf(details).at(0).line, "");
}

class SavedSinkDetails : public SinkDetails {
 protected:
  SavedSinkDetails() : SinkDetails(Options()) {}
  static LedgerOptions Options() {
    LedgerOptions options;
    options.checkpoints.rows = 1;
    options.details_bytes = 1;
    return options;
  }
};

TEST_F(SavedSinkDetails, AreIncompleteAfterTheCheckpointOfAnOlderSink) {  // R106, R142
  pb::Envelope results = Timed(Failed(4), 0, 300);
  results.mutable_results()->set_bytes(std::string(5000, 'x'));  // so that a checkpoint is due
  results.mutable_results()->set_stderr_size(0, 5000);
  Add(Timed(Oks(0, 3), 0, 100));
  Add(results);
  ASSERT_EQ(rig_.checkpoint.size(), 1u);
  pb::LedgerCheckpoint older;
  ASSERT_TRUE(older.ParseFromString(std::string(rig_.checkpoint[0].bytes.bytes)));
  older.mutable_folds(0)->clear_details();
  ASSERT_EQ(older.folds(0).attempts_size(), 1);
  older.mutable_folds(0)->mutable_attempts(0)->clear_serial();
  rig_.checkpoint[0].bytes = Frame::Own(older.SerializeAsString());
  rig_.Restart();
  Add(Timed(Oks(3, 1), 0, 100));
  Add(Finalise(4));
  const pb::BatchDetails details = Details();
  EXPECT_EQ(details.summary().ok(), 4u);
  EXPECT_EQ(details.workers(0).ok(), 1u);
  EXPECT_FALSE(details.every_attempt());
  EXPECT_EQ(CausesOf(details).at(0).failed, 1u);
}

TEST_F(SavedSinkDetails, OfOlderBatchesShrinkToTheirFailures) {  // R142
  AddMixedTasks();
  Add(Sealed(5));
  EXPECT_EQ(Details().attempts_size(), 6);
  pb::Envelope newer = Oks(0, 1);
  newer.mutable_results()->set_batch(kBatch + 1);
  Add(newer);
  Add(Sealed(1, kBatch + 1));
  EXPECT_EQ(Details().attempts_size(), 0);
  EXPECT_EQ(Details().failures_size(), 1);
  EXPECT_EQ(Details(pb::DetailsRequest::ALL, kBatch + 1).attempts_size(), 1);
}

}  // namespace
}  // namespace fanmill
