// Every rule, broken once by rows made by hand: exactly that finding, and where it is.
#include "archive/verify/proving.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/verify/whole_batch.h"

namespace fanmill::verify {
namespace {

using ::testing::HasSubstr;
using ProvingTest = WholeBatch;

// R61, R62, R63, R77
TEST_F(ProvingTest, ProvesABatchWithAllThatMayHappen) { ExpectLine(kProven); }

TEST_F(ProvingTest, ResultsAfterClosedAreLate) {
  journals_.Frame(1, Journals::Results(1, {3}));
  journals_.Frame(1, Journals::Results(1, {8}, pb::FAILED));
  EXPECT_EQ(journals_.Prove().batches[0].late, 3u);
  EXPECT_TRUE(journals_.Prove().findings.empty());
}

// ---- the files as such --------------------------------------------------------------------------

TEST_F(ProvingTest, ADamagedRowIsNamed) {
  Row(File::kManifest, 1 + seal_).sound = false;  // what the ventilator kept of the end
  ExpectOne(Rule::kDamaged, File::kManifest, 1 + seal_,
            "manifest.db row 5, batch 1: the row is damaged");
}

TEST_F(ProvingTest, ADamagedResultLeavesItsTasksWithoutAnEnd) {
  Row(File::kLedger, results_).sound = false;
  const Proofs proofs = journals_.Prove();
  EXPECT_THAT(ToText(proofs), HasSubstr("ledger.db row 3, batch 1: the row is damaged"));
  EXPECT_THAT(
      ToText(proofs),
      HasSubstr("ledger.db row 9, batch 1, task 2: CLOSED as done, but this task and 6 more have "
                "no outcome in the rows before it"));
  EXPECT_EQ(proofs.findings.count(), 2u);
}

TEST_F(ProvingTest, ARowOfNothingIsNamed) {
  Row(File::kBook, 3).bytes = "\xff\xff";
  ExpectOne(Rule::kUnreadable, File::kBook, 3, "the record cannot be decoded");
}

TEST_F(ProvingTest, ARowOfAnotherBatchIsNamed) {
  pb::Envelope late = Journals::Results(2, {0});
  const uint64_t row = journals_.Frame(1, late);
  ExpectOne(Rule::kUnreadable, File::kLedger, row, "the results belong to another batch");
}

TEST_F(ProvingTest, AMissingRowIsNamed) {
  journals_.rows[File::kLedger].erase(begin_);
  ExpectOne(Rule::kGap, File::kLedger, begin_, "ledger.db row 2: the row is missing (2)");
}

TEST_F(ProvingTest, OnlyTheFirstGapsAreNamed) {
  for (int i = 0; i < 6; ++i) {
    journals_.last[File::kBook] += 2;
    journals_.rows[File::kBook][journals_.last[File::kBook]] = Row(File::kBook, 1);
  }
  ExpectOne(Rule::kGap, File::kBook, 5,
            "rows are missing (5, 7, 9, 11, 13, ...), and no deleted batch");
}

TEST_F(ProvingTest, DeletedTokensExplainAGapInTheManifest) {  // R80
  ++journals_.last[File::kManifest];
  pb::ManifestRecord token;
  token.mutable_forgotten();
  for (int i = 0; i < 255; ++i) journals_.Write(File::kManifest, 0, token.SerializeAsString());
  EXPECT_FALSE(journals_.Prove().findings.empty());
  journals_.Write(File::kManifest, 0, token.SerializeAsString());
  EXPECT_TRUE(journals_.Prove().findings.empty());
}

TEST_F(ProvingTest, OnlyASecondRestartOfAJobExplainsAGapInTheManifest) {  // R282
  pb::ManifestRecord record;
  record.set_batch(1);
  record.mutable_opened()->mutable_spec()->mutable_job();
  Replace(File::kManifest, 1, record);
  ++journals_.last[File::kManifest];
  record.mutable_restarted()->set_attempt(1);
  journals_.Write(File::kManifest, 1, record.SerializeAsString());
  EXPECT_FALSE(journals_.Prove().findings.empty());
  record.mutable_restarted()->set_attempt(2);
  journals_.Write(File::kManifest, 1, record.SerializeAsString());
  EXPECT_TRUE(journals_.Prove().findings.empty());
}

TEST_F(ProvingTest, TheValuesOfAnOldBatchMayOutlastItsResults) {  // R135
  journals_.Open(9);
  journals_.CloseInManifest(Journals::Closed(9, 0, 0));
  EXPECT_FALSE(journals_.Prove().findings.empty());
  pb::BookRecord record;
  for (const uint64_t step : {9, 1}) record.mutable_bygone()->mutable_ended()->add_step(step);
  journals_.Write(File::kBook, 0, record.SerializeAsString());
  EXPECT_TRUE(journals_.Prove().findings.empty());
}

TEST_F(ProvingTest, ALostEndOfTheFileIsNamed) {
  journals_.last[File::kBook] += 3;
  ExpectOne(Rule::kGap, File::kBook, 5, "rows are missing (5..7)");
}

TEST_F(ProvingTest, RowsThatWereCommittedAndAreGoneAreCounted) {
  journals_.committed[File::kManifest] = 5;
  EXPECT_TRUE(journals_.Prove().findings.empty());
  journals_.committed[File::kManifest] = 7;
  ExpectOne(Rule::kLast, File::kManifest, 6, "committed rows are missing from here to the end: 2");
}

// ---- the manifest -------------------------------------------------------------------------------

TEST_F(ProvingTest, ABatchIsOpenedOnce) {
  const uint64_t row = journals_.Open(1);
  ExpectOne(Rule::kOpened, File::kManifest, row, "this row opens the batch a second time");
}

TEST_F(ProvingTest, ABatchIsOpenedFirst) {
  pb::ManifestRecord started;
  started.set_batch(1);
  started.set_started(1);
  Replace(File::kManifest, 1, started);
  ExpectOne(Rule::kOpened, File::kManifest, 1, "was not opened before this row");
}

// R81
TEST_F(ProvingTest, TasksAreAppendedOneBehindTheOther) {
  pb::ManifestRecord append;
  append.set_batch(1);
  append.mutable_appended()->set_batch(1);
  append.mutable_appended()->set_count(5);
  Replace(File::kManifest, append_, append);
  ExpectOne(Rule::kAppended, File::kManifest, append_ + 1,
            "this row appends tasks from task 7 on, but the rows before it end with task 5");
}

TEST_F(ProvingTest, ABatchThatDropsItsValuesMayLackAppends) {  // R203
  pb::ManifestRecord open;
  open.set_batch(1);
  open.mutable_opened()->mutable_spec()->set_drops_values(true);
  Replace(File::kManifest, 1, open);
  journals_.rows[File::kManifest].erase(append_);
  ExpectLine(kProven);
}

// R83
TEST_F(ProvingTest, NothingIsAppendedAfterTheSeal) {
  const uint64_t row = journals_.Append(1, 10, 1);
  ExpectOne(Rule::kAppended, File::kManifest, row, "after row 4 sealed");
}

// R83
TEST_F(ProvingTest, ABatchIsSealedAtTheNumberOfItsTasks) {
  pb::ManifestRecord seal;
  seal.set_batch(1);
  seal.mutable_sealed()->set_batch(1);
  seal.mutable_sealed()->set_tasks(11);
  Replace(File::kManifest, seal_, seal);
  ExpectOne(Rule::kSealed, File::kManifest, seal_, "at 11 tasks, but the rows before it have 10");
}

TEST_F(ProvingTest, OnlyAppendedTasksAreCancelled) {  // R154
  pb::ManifestRecord record;
  record.set_batch(1);
  record.mutable_steered()->set_batch(1);
  pb::Ranges& tasks = *record.mutable_steered()->mutable_tasks();
  tasks.add_step(8);
  tasks.add_step(2);
  Replace(File::kManifest, 5, record);
  ExpectLine(kProven);
  tasks.set_step(1, 3);
  Replace(File::kManifest, 5, record);
  ExpectOne(Rule::kStray, File::kManifest, 5, "cancels a task that does not exist");
}

TEST_F(ProvingTest, NoBatchHaltsAfterItsEnd) {  // R156
  pb::ManifestRecord record;
  record.set_batch(1);
  record.mutable_halted();
  const uint64_t row = journals_.Write(File::kManifest, 1, record.SerializeAsString());
  ExpectOne(Rule::kAfterClosed, File::kManifest, row, "after row 5 closed it");
}

TEST_F(ProvingTest, TheManifestKnowsTheSameEnd) {
  pb::ManifestRecord record;
  record.set_batch(1);
  *record.mutable_closed() = Journals::Closed(1, 10, 0);
  Replace(File::kManifest, 5, record);
  ExpectOne(Rule::kCounts, File::kManifest, 5,
            "this row says that the batch finished with 10 ok, 0 failed, 0 cancelled");
}

// ---- the ledger ---------------------------------------------------------------------------------

TEST_F(ProvingTest, AResultIsOfATaskThatWasAppended) {
  const uint64_t row = journals_.Frame(1, Journals::Results(1, {9, 10}));
  ExpectOne(Rule::kStray, File::kLedger, row,
            "task 11: there is no such task: the batch has at most 10", 10);
}

// R113
TEST_F(ProvingTest, UntilTheSealResultsMayComeBeforeTheirTasksAreDurable) {
  journals_.Open(2);
  journals_.Append(2, 0, 1);
  journals_.Frame(2, Journals::Results(2, {0, 1}));
  EXPECT_TRUE(journals_.Prove().findings.empty());
}

// R113
TEST_F(ProvingTest, ACancelledBatchMayHaveMoreEndsThanTasksThatWereDurable) {
  journals_.Open(2);
  journals_.Append(2, 0, 1);
  journals_.Begin(2);
  journals_.Frame(2, Journals::Results(2, {0, 1}));
  journals_.Close(Journals::Closed(2, 1, 0, 0, true));
  EXPECT_TRUE(journals_.Prove().findings.empty());
}

TEST_F(ProvingTest, WithoutTheManifestTheSealTellsOfStrayResults) {
  Replace(File::kLedger, results_, Journals::Results(1, {0, 1, 2, 3, 4, 5, 6, 7, 12}));
  journals_.Forget(File::kManifest, 1);
  const Proofs proofs = journals_.Prove();
  EXPECT_EQ(proofs.findings.shown()[0].rule, Rule::kStray);
  EXPECT_EQ(proofs.findings.shown()[0].task, 12u);
}

// R63
TEST_F(ProvingTest, FinalFailedIsForATaskWithoutAnOk) {
  Row(File::kLedger, last_result_ - 2).bytes = Row(File::kLedger, final_failed_).bytes;
  pb::LedgerRecord again;
  *again.mutable_final_failed() = [] {
    pb::AttemptFailure failure;
    failure.set_batch(1);
    failure.set_task(0);
    failure.set_attempt(1);
    failure.set_status(pb::LOST);
    return failure;
  }();
  Row(File::kLedger, last_result_ - 2).is_frame = false;
  Replace(File::kLedger, final_failed_, again);
  ExpectOne(Rule::kFinalFailed, File::kLedger, final_failed_,
            "task 1: FINAL_FAILED, but the task had already ended OK", 0);
}

// R63
TEST_F(ProvingTest, FinalFailedComesOnce) {
  Row(File::kLedger, final_failed_ - 1) = Row(File::kLedger, final_failed_);
  ExpectOne(Rule::kFinalFailed, File::kLedger, final_failed_, "a second FINAL_FAILED for this task",
            8);
}

// R77
TEST_F(ProvingTest, NothingTerminalComesAfterClosed) {
  const uint64_t row = journals_.FinalFailed(1, 3);
  ExpectOne(Rule::kAfterClosed, File::kLedger, row, "FINAL_FAILED after row 9 closed", 3);
}

TEST_F(ProvingTest, ABatchIsClosedOnce) {
  const uint64_t row = journals_.Close(closed_);
  ExpectOne(Rule::kAfterClosed, File::kLedger, row, "a second CLOSED, after row 9");
}

TEST_F(ProvingTest, ASealIsNotTakenBack) {
  const uint64_t row = journals_.SealInLedger(1, 11);
  ExpectOne(Rule::kSealed, File::kLedger, row, "at 11 tasks, but row 4 sealed it at 10");
}

TEST_F(ProvingTest, EveryTaskOfADoneBatchHasAnEnd) {
  Replace(File::kLedger, last_result_, Journals::Results(1, {8}));
  ExpectOne(Rule::kNoEnd, File::kLedger, close_,
            "task 10: CLOSED as done, but this task has no outcome", 9);
}

TEST_F(ProvingTest, ClosedSaysWhatTheRowsComeTo) {
  ReplaceClosed(Journals::Closed(1, 10, 0));
  ExpectOne(Rule::kClosed, File::kLedger, close_,
            "CLOSED says 10 ok, 0 failed and 0 cancelled, but the rows before it have 9 ok");
}

TEST_F(ProvingTest, ADoneBatchWasSealed) {
  Replace(File::kLedger, ledger_seal_, Journals::Results(1, {0}));
  Row(File::kLedger, ledger_seal_).is_frame = true;
  ExpectOne(Rule::kClosed, File::kLedger, close_, "no row before it seals the batch");
}

// ---- the files together -------------------------------------------------------------------------

TEST_F(ProvingTest, LedgerAndManifestHaveTheSameTasks) {
  for (const File file : {File::kManifest}) {
    journals_.rows[file].erase(seal_);
    pb::ManifestRecord started;
    started.set_batch(1);
    started.set_started(1);
    journals_.rows[file][seal_] = {1, false, true, started.SerializeAsString()};
  }
  ExpectOne(Rule::kCounts, File::kLedger, ledger_seal_, "but in manifest.db not at all");
}

// R97
TEST_F(ProvingTest, AReportStands) {
  const uint64_t row = journals_.Report(Journals::Closed(1, 8, 2), 10, true);
  ExpectOne(Rule::kCounts, File::kBook, row, "the report differs from the one in row 3");
}

TEST_F(ProvingTest, TheReportIsOfWhatTheLedgerComesTo) {
  journals_.rows[File::kBook].erase(3);
  journals_.rows[File::kBook].erase(4);
  journals_.last[File::kBook] = 2;
  journals_.Report(Journals::Closed(1, 8, 2), 10, true);
  ExpectOne(Rule::kCounts, File::kBook, 3,
            "the report says that the batch finished with 8 ok, 2 failed, 0 cancelled, but "
            "ledger.db says that it finished with 9 ok");
}

TEST_F(ProvingTest, TheReportsPhaseIsThatOfItsNumbers) {
  journals_.rows[File::kBook].erase(4);
  journals_.last[File::kBook] = 3;
  pb::BookRecord record;
  ASSERT_TRUE(record.ParseFromString(Row(File::kBook, 3).bytes));
  record.mutable_report()->set_phase(pb::DONE);
  Replace(File::kBook, 3, record);
  ExpectOne(Rule::kCounts, File::kBook, 3, "the report calls the batch done");
}

TEST_F(ProvingTest, AnEndThatTheLedgerDoesNotHaveIsMissed) {
  journals_.rows[File::kLedger].clear();
  journals_.last[File::kLedger] = 0;
  ExpectOne(Rule::kLost, File::kLedger, 0, "the batch has no CLOSED row, but row 3 of book.db");
}

TEST_F(ProvingTest, TasksThatWereNeverInTheManifestAreMissed) {
  journals_.rows[File::kManifest].clear();
  journals_.last[File::kManifest] = 0;
  ExpectOne(Rule::kLost, File::kManifest, 0, "manifest.db has no gap that would explain it");
}

TEST_F(ProvingTest, TasksOfALiveBatchAreMissed) {
  journals_.Forget(File::kManifest, 1);
  journals_.rows[File::kBook].clear();
  journals_.last[File::kBook] = 0;
  journals_.rows[File::kLedger].erase(close_);
  --journals_.last[File::kLedger];
  ExpectOne(Rule::kLost, File::kManifest, 0,
            "the tasks of the batch are missing, and it has not ended");
}

}  // namespace
}  // namespace fanmill::verify
