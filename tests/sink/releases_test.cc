// R105: a reader who is the only one gives up what it has read, row by row, and nothing before
// everybody who refers to a row had what stands in it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sink/rig.h"

namespace fanmill {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// What the ledger made its journal forget for the question, and its answer.
struct Answered {
  std::vector<std::string> forgotten;
  pb::ReadReply reply;
};

Answered Ask(Rig& rig, const pb::Envelope& read, uint64_t connection = 20) {
  rig.Sent();
  rig.Say(Channel::kFacts, read, connection);
  Answered answered;
  const std::vector<pb::ReadReply> replies = rig.Replies();
  if (!replies.empty()) answered.reply = replies.back();
  return answered;
}

std::vector<std::string> ForgottenBy(Rig& rig, uint64_t cursor) {
  rig.Sent();
  rig.Say(Channel::kFacts, Releasing(Read(cursor)), 20);
  std::vector<std::string> forgotten;
  for (const std::string& sent : rig.Sent()) {
    if (sent.starts_with("forget")) forgotten.push_back(sent);
  }
  return forgotten;
}

// What is let go of is gone at once: nobody recovers it.
LedgerOptions InMemory() {
  LedgerOptions options;
  options.journal_lasts = false;
  return options;
}

uint64_t RowsNow(const Rig& rig) { return const_cast<Rig&>(rig).rows().size(); }

std::string Forget(std::initializer_list<uint64_t> rows) {
  std::string text = "forget " + std::to_string(kBatch);
  for (const uint64_t row : rows) text += " " + std::to_string(row);
  return text;
}

TEST(Releases, LetGoOfRowsOnlyWhenTheReaderAsksFromBehindThem) {  // R105
  Rig rig(InMemory());
  rig.Join();
  rig.Say(Channel::kResults, Oks(0, 2, ChunkId(1, 1)));
  rig.Sync();
  const uint64_t row = RowsNow(rig);
  const Answered first = Ask(rig, Releasing(Read(0)));
  EXPECT_THAT(Jot(first.reply), ElementsAre("task 0 ok", "task 1 ok"));
  EXPECT_THAT(ForgottenBy(rig, 0), IsEmpty()) << "the answer was lost, and is asked for again";
  EXPECT_THAT(ForgottenBy(rig, first.reply.next()), ElementsAre(Forget({row})));
  EXPECT_THAT(ForgottenBy(rig, first.reply.next()), IsEmpty()) << "once is enough";
}

TEST(Releases, KeepARowOfWhichTheReaderHadAPart) {
  Rig rig(InMemory());
  rig.Join();
  rig.Say(Channel::kResults, Oks(0, 2));
  rig.Sync();
  const uint64_t row = RowsNow(rig);
  const Answered first = Ask(rig, Releasing(Read(0, 0, 1)));
  EXPECT_THAT(Jot(first.reply), ElementsAre("task 0 ok"));
  const Answered second = Ask(rig, Releasing(Read(first.reply.next(), 0, 1)));
  EXPECT_THAT(Jot(second.reply), ElementsAre("task 1 ok"));
  EXPECT_THAT(ForgottenBy(rig, second.reply.next()), ElementsAre(Forget({row})));
}

TEST(Releases, KeepPartsUntilTheResultThatClaimsThemIsRead) {
  Rig rig(InMemory());
  rig.Join();
  rig.Say(Channel::kResults, Part(0, 0, "abc", ChunkId(1, 1)));
  rig.Sync();
  const uint64_t part = RowsNow(rig);
  rig.Say(Channel::kResults, Oks(1, 1, ChunkId(1, 2)));
  rig.Sync();
  const uint64_t other = RowsNow(rig);
  const Answered first = Ask(rig, Releasing(Read(0)));
  EXPECT_THAT(Jot(first.reply), ElementsAre("task 1 ok"));
  EXPECT_THAT(ForgottenBy(rig, first.reply.next()), ElementsAre(Forget({other})));

  rig.Say(Channel::kResults, WithLarge(0, 1, ChunkId(1, 1)));
  rig.Sync();
  const uint64_t claim = RowsNow(rig);
  const Answered second = Ask(rig, Releasing(Read(first.reply.next())));
  EXPECT_THAT(Jot(second.reply), ElementsAre("part 0 abc", "task 0 ok"));
  EXPECT_THAT(ForgottenBy(rig, second.reply.next()), ElementsAre(Forget({part, claim})));
}

TEST(Releases, KeepAFailedAttemptUntilItsVerdictIsRead) {
  Rig rig(InMemory());
  rig.Join();
  rig.Say(Channel::kResults, Failed(0, 1, ChunkId(1, 1)));
  rig.Say(Channel::kResults, Oks(1, 1, ChunkId(1, 2)));
  rig.Sync();
  const uint64_t last = RowsNow(rig);
  const Answered first = Ask(rig, Releasing(Read(0)));
  EXPECT_THAT(Jot(first.reply), ElementsAre("task 1 ok"));
  EXPECT_THAT(ForgottenBy(rig, first.reply.next()), ElementsAre(Forget({last})));

  rig.Say(Channel::kFacts, Facts(Finalise(0)), 10);
  rig.Sync();
  const uint64_t verdict = RowsNow(rig);
  const Answered second = Ask(rig, Releasing(Read(first.reply.next())));
  EXPECT_THAT(Jot(second.reply), ElementsAre("task 0 failed 9 err=alas!"));
  EXPECT_THAT(ForgottenBy(rig, second.reply.next()), ElementsAre(Forget({last - 1, verdict})));
}

TEST(Releases, LeaveTheFirstBytesToBeReadAgain) {  // R105
  LedgerOptions options = InMemory();
  Rig two;
  two.Join();
  for (uint64_t task = 0; task < 2; ++task) {
    two.Say(Channel::kResults, Oks(task, 1, ChunkId(1, task + 1)));
    two.Sync();
    options.reads.kept_bytes += two.rows().back().bytes.bytes.size() + kJournalRowBytes;
  }
  Rig rig(options);
  rig.Join();
  uint64_t cursor = 0;
  std::vector<std::string> forgotten;
  for (uint64_t task = 0; task < 4; ++task) {
    rig.Say(Channel::kResults, Oks(task, 1, ChunkId(1, task + 1)));
    rig.Sync();
    cursor = Ask(rig, Releasing(Read(cursor))).reply.next();
    for (std::string& row : ForgottenBy(rig, cursor)) forgotten.push_back(std::move(row));
  }
  const uint64_t last = RowsNow(rig);
  EXPECT_THAT(forgotten, ElementsAre(Forget({last - 1}), Forget({last})));
}

TEST(Releases, AreToldToWhoeverElseReads) {
  Rig rig(InMemory());
  rig.Join();
  rig.Say(Channel::kResults, Oks(0, 1));
  rig.Sync();
  const Answered first = Ask(rig, Releasing(Read(0)));
  rig.Say(Channel::kFacts, Releasing(Read(first.reply.next())), 20);
  EXPECT_EQ(Ask(rig, Read(0), 21).reply.error_kind(), pb::RELEASED);
  EXPECT_THAT(Ask(rig, Read(0), 21).reply.error(),
              HasSubstr("were deleted after their first reader"));
  EXPECT_THAT(Ask(rig, Read(first.reply.next()), 21).reply.error(), IsEmpty());
}

TEST(Releases, WaitUntilTheReaderSaysThatItNeedsThemNoMore) {  // R105
  Rig rig(InMemory());
  rig.Join();
  std::vector<uint64_t> rows;
  uint64_t cursor = 0;
  for (const uint64_t task : {0, 1, 2}) {
    rig.Say(Channel::kResults, Oks(task, 1, ChunkId(1, task + 1)));
    rig.Sync();
    rows.push_back(RowsNow(rig));
    const pb::Envelope read = Read(cursor);  // from the second on it still needs what came before
    const Answered asked = Ask(rig, cursor == 0 ? Releasing(read) : read);
    EXPECT_THAT(asked.reply.rows(), testing::SizeIs(1));
    cursor = asked.reply.next();
  }
  EXPECT_THAT(ForgottenBy(rig, cursor), ElementsAre(Forget({rows[0], rows[1], rows[2]})));
}

pb::BatchFacts Started(uint64_t tasks) {
  pb::BatchFacts facts;
  facts.set_batch(kBatch);
  facts.set_started(true);
  facts.set_sealed(true);
  facts.set_tasks(tasks);
  return facts;
}

// With a journal that comes back.
LedgerOptions Lasting() {
  LedgerOptions options;
  options.release_rows = 2;
  return options;
}

TEST(Releases, AreRememberedByTheJournalThatComesBack) {  // R105
  Rig rig(Lasting());
  rig.Join();
  rig.Say(Channel::kFacts, Facts(Started(4)), 10);
  rig.Say(Channel::kResults, Oks(0, 1, ChunkId(1, 1)));
  rig.Say(Channel::kResults, Failed(1, 1, ChunkId(1, 2)));
  rig.Say(Channel::kFacts, Facts(Finalise(1)), 10);
  rig.Sync();
  const Answered first = Ask(rig, Releasing(Read(0)));
  EXPECT_THAT(Jot(first.reply), ElementsAre("task 0 ok", "task 1 failed 9 err=alas!"));
  EXPECT_THAT(ForgottenBy(rig, first.reply.next()), testing::SizeIs(1));
  rig.Sync();
  rig.Restart();
  EXPECT_EQ(rig.Summary().ok(), 1u);
  EXPECT_EQ(rig.Summary().failed(), 1u);
  EXPECT_EQ(rig.Summary().tasks(), 4u);
  // Nor are they read a second time, and what comes late is late.
  rig.Say(Channel::kResults, Oks(0, 4, ChunkId(2, 1)));
  rig.Sync();
  const Answered rest = Ask(rig, Releasing(Read(first.reply.next())));
  EXPECT_THAT(Jot(rest.reply), ElementsAre("task 2 ok", "task 3 ok"));
  rig.Say(Channel::kFacts, Facts(Sealed(4)), 1);
  rig.Sync();
  EXPECT_EQ(rig.Summary().ok(), 3u);
  EXPECT_TRUE(rig.Summary().closed());
}

TEST(Releases, DeleteFewLargeRowsAtOnceAndLeaveNoEntryOfTheirOutput) {  // R105
  LedgerOptions options;
  options.checkpoints.rows = 1;
  Rig rig(options);
  rig.Join();
  const uint32_t parts = kSpentBytesMax / kOutputPartBytesMax;
  ASSERT_LT(2 * (parts + 1), options.release_rows);
  uint64_t cursor = 0;
  for (uint64_t task = 0; task < 2; ++task) {  // The second output takes the first result along.
    for (uint32_t part = 0; part < parts; ++part) {
      rig.Say(Channel::kResults, Part(task, part, std::string(kOutputPartBytesMax, 'a')));
    }
    rig.Say(Channel::kResults, WithLarge(task, parts));
    rig.Sync();
    for (uint32_t i = 0; i < parts + 2; ++i)
      cursor = Ask(rig, Releasing(Read(cursor))).reply.next();
  }
  rig.Say(Channel::kResults, Part(2, 0, std::string(9999, 'b')));  // It causes a checkpoint.
  rig.Sync();
  for (const JournalRow& row : rig.rows()) EXPECT_LT(row.bytes.bytes.size(), kOutputPartBytesMax);
  pb::LedgerCheckpoint saved;
  ASSERT_TRUE(saved.ParseFromString(std::string(rig.checkpoint.at(0).bytes.bytes)));
  for (const pb::KeptOutput& output : saved.folds(0).outputs()) EXPECT_NE(output.task(), 0u);
}

TEST(Releases, BecomeRarerWhenTheirRecordListsManyFailedTasks) {  // R105
  Rig rig(Lasting());
  rig.Join();
  for (uint64_t task = 0; task < 48; task += 2) rig.Say(Channel::kFacts, Facts(Finalise(task)), 10);
  rig.Sync();
  uint64_t cursor = Ask(rig, Releasing(Read(0))).reply.next();
  EXPECT_THAT(ForgottenBy(rig, cursor), testing::SizeIs(1));
  for (uint64_t task = 101; task <= 103; ++task) {
    rig.Say(Channel::kResults, Oks(task, 1, ChunkId(1, task)));
    rig.Sync();
    cursor = Ask(rig, Releasing(Read(cursor))).reply.next();
    EXPECT_EQ(ForgottenBy(rig, cursor).empty(), task < 103);
  }
}

TEST(Releases, AreRememberedInOneRowHoweverManyThereWere) {
  Rig rig(Lasting());
  rig.Join();
  uint64_t cursor = Ask(rig, Releasing(Read(0))).reply.next();
  uint64_t remembered = 0;
  for (uint64_t task = 0; task < 20; ++task) {
    rig.Say(Channel::kResults, Oks(task, 1, ChunkId(1, task + 1)));
    rig.Sync();
    cursor = Ask(rig, Releasing(Read(cursor))).reply.next();
    rig.Sync();
    remembered = 0;
    for (const JournalRow& row : rig.rows()) {
      pb::LedgerRecord record;
      const std::string_view bytes = row.bytes.bytes;
      const bool is_record =
          !row.is_frame && record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
      if (is_record && record.has_released()) ++remembered;
    }
    EXPECT_LE(remembered, 1u);
  }
  EXPECT_EQ(remembered, 1u);
}

TEST(Releases, OfABatchThatHadEndedChangeNothingAboutItsEnd) {
  Rig rig(Lasting());
  rig.Join();
  rig.Say(Channel::kFacts, Facts(Started(2)), 10);
  rig.Say(Channel::kResults, Oks(0, 2));
  rig.Sync();
  rig.Sync();
  ASSERT_TRUE(rig.Summary().closed());
  const Answered first = Ask(rig, Releasing(Read(0)));
  ForgottenBy(rig, first.reply.next());
  rig.Sync();
  rig.Restart();
  EXPECT_TRUE(rig.Summary().closed());
  EXPECT_EQ(rig.Summary().ok(), 2u);
  EXPECT_EQ(rig.Summary().cancelled_tasks(), 0u);
}

TEST(ReleasedRows, StayIfARepeatedRequestHasReplacedTheirAnswer) {
  Releases releases(0);
  releases.PartUsed(1, 10);
  releases.Answered(2);
  releases.PartUsed(2, 10);
  releases.AskedFrom(2);
  SpentRows spent;
  releases.TakeSpent(spent);
  EXPECT_EQ(spent.rows, std::vector<uint64_t>{1});
}

}  // namespace
}  // namespace fanmill
