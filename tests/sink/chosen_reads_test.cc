// R161: a client reads chosen tasks, or only the ends of tasks.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <initializer_list>
#include <optional>
#include <string>
#include <vector>

#include "lib/core/limits.h"
#include "lib/core/range_set.h"
#include "sink/end_rows.h"
#include "tests/sink/rig.h"

namespace fanmill {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

RangeSet SetOf(std::initializer_list<uint64_t> tasks) {
  RangeSet set;
  for (const uint64_t task : tasks) set.Add(task);
  return set;
}

pb::Envelope Choosing(std::initializer_list<uint64_t> tasks, pb::Envelope read = Read(0)) {
  *read.mutable_read_request()->mutable_tasks() = SetOf(tasks).Pack();
  return read;
}

pb::Envelope OnlyEnds(pb::Envelope read) {
  read.mutable_read_request()->set_only_ends(true);
  return read;
}

pb::ReadReply ReplyTo(Rig& rig, const pb::Envelope& read) {
  rig.Sent();
  rig.Say(Channel::kFacts, read, 20);
  const std::vector<pb::ReadReply> replies = rig.Replies();
  EXPECT_EQ(replies.size(), 1);
  return replies.empty() ? pb::ReadReply() : replies.front();
}

std::vector<uint64_t> TasksIn(const pb::Ranges& packed) {
  RangeSet set;
  EXPECT_TRUE(RangeSet::Unpack(packed, kTasksPerBatchMax, &set));
  std::vector<uint64_t> tasks;
  for (const auto& [begin, end] : set.ranges()) {
    for (uint64_t task = begin; task < end; ++task) tasks.push_back(task);
  }
  return tasks;
}

// The even tasks below `tasks` succeed, and the odd ones fail.
void EndAlternately(Rig& rig, uint64_t tasks) {
  for (uint64_t task = 0; task < tasks; ++task) {
    rig.Say(Channel::kResults, task % 2 == 0 ? Oks(task, 1) : Failed(task));
    rig.Sync();
    if (task % 2 == 1) rig.Say(Channel::kFacts, Facts(Finalise(task)), 10);
  }
  rig.Sync();
}

void SealAndClose(Rig& rig, uint64_t tasks) {
  rig.Say(Channel::kFacts, Facts(Sealed(tasks)), 10);
  rig.Sync();
  rig.Sync();
}

// Each task has one part of output, which fills a span of the index.
void EndWithLargeOutputs(Rig& rig, uint64_t tasks) {
  for (uint64_t task = 0; task < tasks; ++task) {
    rig.Say(Channel::kResults, Part(task, 0, std::string(kEndSpanBytesMin, 'x')));
    rig.Say(Channel::kResults, WithLarge(task, 1));
    rig.Sync();
  }
}

// Returns how many reads of the journal the sink needs for the reply.
int JournalReadsFor(Rig& rig, uint64_t task) {
  rig.HoldReads();
  rig.Sent();
  pb::Envelope request = Choosing({task});
  request.mutable_read_request()->set_request(task + 1);  // It repeats no earlier one. R79
  rig.Say(Channel::kFacts, request, 20);
  int reads = 0;
  for (; rig.held_reads() > 0; ++reads) rig.AnswerHeldRead();
  const std::vector<pb::ReadReply> replies = rig.Replies();
  EXPECT_EQ(replies.size(), 1);
  EXPECT_EQ(replies.at(0).rows_size(), 2);
  for (const pb::TerminalRow& row : replies.at(0).rows()) EXPECT_EQ(row.task(), task);
  return reads;
}

TEST(ChosenTasks, AreTheOnlyOnesInTheReply) {  // R161
  Rig rig;
  rig.Join();
  EndAlternately(rig, 4);
  rig.Say(Channel::kResults, Oks(4, 10));
  rig.Sync();
  const pb::ReadReply reply = ReplyTo(rig, Choosing({1, 2, 5, 6, 9, 99}));
  EXPECT_THAT(Jot(reply), ElementsAre("task 1 failed 9 err=alas!", "task 2 ok", "task 5 ok",
                                      "task 6 ok", "task 9 ok"));
  EXPECT_FALSE(reply.more());
  EXPECT_THAT(Jot(ReplyTo(rig, Choosing({}))), IsEmpty());

  pb::Envelope failed = Choosing({1, 2});
  failed.mutable_read_request()->set_failed(true);
  EXPECT_THAT(Jot(ReplyTo(rig, failed)), ElementsAre("task 1 failed 9 err=alas!"));
}

TEST(ChosenTasks, ArriveAsSoonAsTheyEnd) {
  Rig rig;
  rig.Join();
  rig.Say(Channel::kResults, Oks(0, 2));
  rig.Sync();
  rig.Say(Channel::kFacts, Choosing({3}, Read(0, 1'000'000)), 20);
  rig.Say(Channel::kResults, Oks(4, 2));
  rig.Sync();
  EXPECT_THAT(rig.Replies(), IsEmpty());
  rig.Say(Channel::kResults, Oks(2, 2));
  rig.Sync();
  const std::vector<pb::ReadReply> replies = rig.Replies();
  ASSERT_EQ(replies.size(), 1);
  EXPECT_THAT(Jot(replies[0]), ElementsAre("task 3 ok"));
  EXPECT_FALSE(replies[0].has_closed());
}

TEST(ChosenTasks, KeepTheirPartsAcrossPages) {
  Rig rig;
  rig.Join();
  rig.Say(Channel::kResults, Part(0, 0, "other"));
  rig.Say(Channel::kResults, Part(1, 0, "ab"));
  rig.Say(Channel::kResults, Part(1, 1, "cd"));
  rig.Say(Channel::kResults, WithLarge(0, 1));
  rig.Say(Channel::kResults, WithLarge(1, 2));
  SealAndClose(rig, 2);
  std::vector<std::string> read;
  pb::ReadReply reply;
  for (int page = 0; page < 5 && !reply.has_closed(); ++page) {
    reply = ReplyTo(rig, Choosing({1}, Read(reply.next(), 0, 1)));
    for (const std::string& row : Jot(reply)) read.push_back(row);
  }
  EXPECT_THAT(read, ElementsAre("part 1 ab", "part 1 cd", "task 1 ok"));
  EXPECT_TRUE(reply.has_closed());
}

TEST(ChosenTasks, CostNoScanOfOtherRowsEvenAfterARestart) {
  LedgerOptions options;
  options.checkpoints.rows = 7;
  Rig rig(options);
  rig.Join();
  EndWithLargeOutputs(rig, 10);
  for (const uint64_t task : {0, 5, 9}) EXPECT_EQ(JournalReadsFor(rig, task), 2);
  ASSERT_FALSE(rig.checkpoint.empty());
  rig.Restart();
  rig.AnswerHeldRead();  // The store reads its index.
  for (const uint64_t task : {0, 5, 9}) EXPECT_EQ(JournalReadsFor(rig, task), 2);
}

TEST(EndRows, NameEveryRowThatAnOlderCheckpointCovers) {
  pb::FoldHead head;
  head.set_last_terminal_row(50);
  EndRows rows;
  rows.Load(head);
  rows.Add(60, 1000, 7, 9);
  EXPECT_EQ(rows.NextRow(1, SetOf({1'000'000})), 1);
  EXPECT_EQ(rows.NextRow(50, SetOf({0})), 50);
  EXPECT_EQ(rows.NextRow(51, SetOf({7})), 60);
  EXPECT_EQ(rows.NextRow(51, SetOf({9})), 60);
  EXPECT_EQ(rows.NextRow(51, SetOf({6, 10})), std::nullopt);
}

TEST(EndRows, StaySmallInAHugeBatch) {
  EndRows rows;
  for (uint64_t row = 1; row <= 1 << 20; ++row) rows.Add(row, row << 20, row, row);
  pb::FoldHead head;
  rows.Save(head);
  EXPECT_LT(head.end_rows_size(), 10'000);
}

TEST(ChosenTasks, DoNotCountAsReadingAndReleaseNothing) {  // R161
  LedgerOptions options;
  options.journal_lasts = false;
  options.checkpoints.rows = 1;
  Rig rig(options);
  rig.Join();
  EndAlternately(rig, 2);
  SealAndClose(rig, 2);
  const pb::ReadReply all = ReplyTo(rig, Releasing(Choosing({0, 1})));
  EXPECT_TRUE(all.has_closed());
  ReplyTo(rig, Releasing(Choosing({0, 1}, Read(all.next()))));
  ReplyTo(rig, Releasing(OnlyEnds(Read(0))));
  EXPECT_EQ(rig.Count("R105"), 0);

  // A checkpoint shows whether the sink counts the batch as read.
  const auto counts_as_read = [&rig](uint64_t task) {
    pb::Envelope other = Part(task, 0, std::string(10'000, 'x'));
    other.mutable_output()->set_batch(kBatch + 1);
    rig.Say(Channel::kResults, other);
    rig.Sync();
    pb::LedgerCheckpoint saved;
    EXPECT_TRUE(saved.ParseFromString(std::string(rig.checkpoint.at(0).bytes.bytes)));
    return saved.folds(0).head().read();
  };
  EXPECT_FALSE(counts_as_read(0));
  ReplyTo(rig, Read(0));
  EXPECT_TRUE(counts_as_read(1));
}

TEST(OnlyEnds, ListTheEndedTasksAndTheEndOfTheBatch) {  // R161
  Rig rig;
  rig.Join();
  EndAlternately(rig, 5);
  pb::ReadReply reply = ReplyTo(rig, OnlyEnds(Read(0, 1'000'000)));
  EXPECT_THAT(reply.rows(), IsEmpty());
  EXPECT_THAT(TasksIn(reply.ends().ok()), ElementsAre(0, 2, 4));
  EXPECT_THAT(TasksIn(reply.ends().failed()), ElementsAre(1, 3));
  EXPECT_EQ(reply.ends().answered_through(), kTasksPerBatchMax);
  EXPECT_FALSE(reply.ends().has_closed());

  SealAndClose(rig, 5);
  reply = ReplyTo(rig, OnlyEnds(Choosing({2, 3, 77})));
  EXPECT_THAT(TasksIn(reply.ends().ok()), ElementsAre(2));
  EXPECT_THAT(TasksIn(reply.ends().failed()), ElementsAre(3));
  EXPECT_EQ(reply.ends().answered_through(), kTasksPerBatchMax);
  EXPECT_EQ(reply.ends().closed().failed(), 2);
}

TEST(OnlyEnds, ComeInPagesThatDoNotOverlap) {
  LedgerOptions options;
  options.reads.end_ranges = 2;
  Rig rig(options);
  rig.Join();
  EndAlternately(rig, 10);
  std::vector<uint64_t> ok;
  std::vector<uint64_t> failed;
  uint64_t from = 0;
  for (int page = 0; page < 3; ++page) {
    ASSERT_LT(from, kTasksPerBatchMax);
    const pb::KnownFacts ends = ReplyTo(rig, OnlyEnds(Read(from))).ends();
    for (const uint64_t task : TasksIn(ends.ok())) ok.push_back(task);
    for (const uint64_t task : TasksIn(ends.failed())) failed.push_back(task);
    from = ends.answered_through();
  }
  EXPECT_EQ(from, kTasksPerBatchMax);
  EXPECT_THAT(ok, ElementsAre(0, 2, 4, 6, 8));
  EXPECT_THAT(failed, ElementsAre(1, 3, 5, 7, 9));
}

TEST(OnlyEnds, AreAnsweredAtTheLimitOfReaders) {
  LedgerOptions options;
  options.reads.readers = 0;
  Rig rig(options);
  rig.Join();
  EndAlternately(rig, 1);
  EXPECT_THAT(TasksIn(ReplyTo(rig, OnlyEnds(Read(0))).ends().ok()), ElementsAre(0));
}

TEST(OnlyEnds, AreRefusedForAnUnknownOrDeletedBatch) {
  Rig rig;
  rig.Join();
  EXPECT_EQ(ReplyTo(rig, OnlyEnds(Read(0))).error_kind(), pb::UNKNOWN_BATCH);
  EndAlternately(rig, 2);
  SealAndClose(rig, 2);
  pb::Envelope prune = FromClient();
  prune.mutable_prune_request()->set_batch(kBatch);
  rig.Say(Channel::kFacts, prune, 21);
  EXPECT_EQ(ReplyTo(rig, OnlyEnds(Read(0))).error_kind(), pb::DELETED);
  EXPECT_EQ(ReplyTo(rig, Choosing({1})).error_kind(), pb::DELETED);
}

TEST(ChosenTasks, HaveEachAttemptBeforeItsPartsWhileTheTaskRunsAndLater) {  // R295
  LedgerOptions options;
  options.checkpoints.rows = 1;
  Rig rig(options);
  rig.Join();
  pb::Envelope failed = Failed(0);
  *failed.mutable_results()->mutable_large() = WithLarge(0, 1).results().large();
  for (const pb::Envelope& each : {Part(0, 0, "first"), failed, Failed(1)})
    rig.Say(Channel::kResults, each);
  rig.Sync();
  pb::Envelope read = Choosing({0});
  EXPECT_THAT(Jot(ReplyTo(rig, read)), IsEmpty());
  read.mutable_read_request()->set_all_attempts(true);
  const auto failure = testing::StartsWith("task 0 failed");
  EXPECT_THAT(Jot(ReplyTo(rig, read)), ElementsAre(failure, "part 0 first"));
  for (const pb::Envelope& each : {Part(0, 0, "second", kChunk + 1), WithLarge(0, 1, kChunk + 1)})
    rig.Say(Channel::kResults, each);
  rig.Sync();
  rig.Restart();
  EXPECT_THAT(Jot(ReplyTo(rig, read)),
              ElementsAre(failure, "part 0 first", "task 0 ok", "part 0 second"));
  EXPECT_THAT(Jot(ReplyTo(rig, Choosing({0}))), ElementsAre("part 0 second", "task 0 ok"));
}

}  // namespace
}  // namespace fanmill
