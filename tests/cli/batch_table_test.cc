// The texts of `list` and `status` about batches.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "cli/batch/batch_progress.h"
#include "cli/batch/batch_settings.h"
#include "cli/batch/outlook.h"
#include "cli/batch/overview.h"
#include "cli/batch/status_json.h"
#include "cli/batch/tables.h"
#include "lib/client/batch_writer.h"

namespace fanmill::cli {
namespace {

std::string TextOfLeft(double least, double likely, double most, double rate = 0) {
  return OutlookText({.running = 1, .left = {{least, likely, most}}, .tasks_per_s = rate});
}

TEST(OutlookText, RoundsTimesAndRates) {
  EXPECT_EQ(TextOfLeft(300, 370, 470, 5.14), "~6 min left (5 to 8 min), 5.1 tasks/s");
  EXPECT_EQ(TextOfLeft(90, 110, 170, 0.2), "~110 s left (90 s to 3 min), 12 tasks/min");
  EXPECT_EQ(TextOfLeft(9000, 16200, 200000, 0.001), "~4.5 h left (2.5 h to 2.3 d), 3.6 tasks/h");
  EXPECT_EQ(TextOfLeft(0, 0.2, 0.4), "~1 s left");
  EXPECT_EQ(OutlookText({}), "");
}

TEST(BatchTable, EscapesTheOwnerAndKeepsTheColumnsAligned) {
  client::BatchStatus batch{.progress = {}, .phase = pb::RUNNING};
  batch.progress.set_batch(12);
  batch.progress.set_owner("alice\x1b");
  batch.progress.set_name("simulate");
  Outlooks outlooks;
  outlooks.running[12] = {.running = 24, .left = {{300, 370, 470}}};
  const std::string table = BatchTable({batch}, &outlooks);
  EXPECT_THAT(table, testing::HasSubstr("  SLOTS  LEFT      OWNER      NAME\n"));
  EXPECT_THAT(table, testing::EndsWith("     24  ~6 min    alice\\x1b  simulate\n"));
}

TEST(BatchTable, HasNoCountsForABatchWhoseReportIsGone) {  // R159
  client::BatchStatus batch{.progress = {}, .phase = pb::BATCH_FAILED};
  batch.progress.set_batch(1);
  batch.progress.set_only_phase(true);
  EXPECT_THAT(BatchTable({batch}, nullptr), testing::ContainsRegex("1  failed( +-){6} +\n"));
  EXPECT_THAT(BatchLines({batch}, {}), testing::HasSubstr(R"("ok":null,"failed":null)"));
}

client::BatchStatus WideBatch() {
  client::BatchStatus status{.progress = {}, .phase = pb::RUNNING};
  pb::BatchProgress& batch = status.progress;
  batch.set_batch(13);
  batch.set_owner("alice");
  batch.set_name("train");
  batch.set_handler("exec");
  batch.set_sealed(true);
  batch.set_tasks(10);
  batch.set_outstanding(2);
  batch.set_max_running(2);
  batch.mutable_needs()->set_cpus(4);
  return status;
}

TEST(BatchTable, FitsANarrowScreenAndCountsTheSlotsOfWideTasks) {
  Outlooks outlooks;
  outlooks.running[13] = {.running = 2, .left = {{300, 370, 470}}};
  const std::string table = BatchTable({WideBatch()}, &outlooks, 80);
  EXPECT_THAT(table, testing::StartsWith("BATCH PHASE   TASKS OK FAILED OUT "));
  EXPECT_THAT(table, testing::HasSubstr(" exec        8 ~6 min alice train\n"));
}

TEST(BatchTable, ShowsTheOptionsAndEachCauseThatHoldsTasksBack) {
  client::BatchStatus status = WideBatch();
  pb::BatchProgress& batch = status.progress;
  batch.mutable_needs()->set_memory_bytes(1ULL << 30);
  batch.mutable_needs()->set_memory_max_bytes(4ULL << 30);
  batch.mutable_needs()->add_on()->add_any("ssd\x1b");
  batch.set_priority(-1);
  batch.mutable_order()->set_after_each(12);
  batch.set_blocked(5);
  batch.set_memory_wanted_bytes(2ULL << 30);
  EXPECT_THAT(BatchTable({status}, nullptr),
              testing::EndsWith(
                  "        options:   --cpus 4 --memory 1G,4G --on ssd\\x1b --priority -1 "
                  "--max-running 2 --after-each 12\n"
                  "        3 tasks wait, because the batch has reached --max-running 2\n"
                  "        a task that was killed waits for a worker with 2 GiB of free memory\n"
                  "        5 tasks wait for tasks of batch 12\n"));
  status.phase = pb::BATCH_CANCELLED;
  batch.set_cancel_reason("batch 12 failed");
  EXPECT_THAT(BatchTable({status}, nullptr),
              testing::EndsWith("train\n        cancelled, because batch 12 failed\n"));
}

pb::BatchProgress& AddUnfinished(pb::CommandReply& status, const char* owner, pb::WaitKind kind) {
  pb::BatchProgress& batch = *status.add_batches();
  batch.set_batch(static_cast<uint32_t>(status.batches_size()));
  batch.set_owner(owner);
  batch.set_tasks(2);
  batch.set_wait_kind(kind);
  status.add_states()->set_batch(batch.batch());
  return batch;
}

TEST(Overview, ShowsEachOwnerAndKindOfWaitAndCountsTheRest) {
  pb::CommandReply status;
  for (size_t i = 0; i < kUnfinishedRowsMax; ++i) AddUnfinished(status, "alice", pb::WAIT_TURN);
  EXPECT_EQ(BatchesInOverview(status, true).size(), kUnfinishedRowsMax);
  EXPECT_EQ(OtherBatchLines(status, BatchesInOverview(status, true)), "");
  for (int i = 0; i < 2; ++i) {
    AddUnfinished(status, "alice", pb::WAIT_HELD);
    AddUnfinished(status, "\x1b", pb::WAIT_TURN);
    AddUnfinished(status, "alice", pb::WAIT_NONE).set_outstanding(1);
  }
  const std::vector<client::BatchStatus> shown = BatchesInOverview(status, true);
  EXPECT_EQ(BatchesInOverview(status, false).size(), kUnfinishedRowsMax + 6);
  std::vector<uint32_t> numbers;
  numbers.reserve(shown.size());
  for (const client::BatchStatus& batch : shown) numbers.push_back(batch.progress.batch());
  EXPECT_THAT(numbers, testing::ElementsAre(1, 21, 22, 23, 26));
  EXPECT_EQ(OtherBatchLines(status, shown),
            "to see all unfinished batches (21 more): fanmill list --running\n"
            "        alice: 20 batches (2 to 24) with 40 tasks: 1 held, 19 waiting for a turn\n"
            "        \\x1b: 1 batch (25) with 2 tasks: 1 waiting for a turn\n");
}

TEST(Overview, NamesWorkersWithTheSameOfferTogether) {
  pb::CommandReply status;
  for (const char* name : {"a", "b", "c", "d", "e", "f", "old"}) {
    pb::Member& worker = *status.add_members();
    worker.set_name(name);
    if (worker.name() != "old") worker.mutable_offer()->set_memory_bytes(1ULL << 30);
  }
  status.mutable_members(1)->mutable_offer()->add_tags("ssd");
  EXPECT_EQ(OfferLines(status),
            "Offers: a, c, d, e and 1 more, each: 1 GiB of memory\n"
            "        b: 1 GiB of memory; tags: ssd\n");
}

TEST(WaitingReasons, ReportAWaitForATurnOnce) {
  client::WaitingReasons reasons;
  pb::BatchProgress batch;
  batch.set_wait_kind(pb::WAIT_TURN);
  batch.set_waiting("all slots are in use");
  EXPECT_TRUE(reasons.IsNew(batch));
  batch.set_waiting("in other words");
  EXPECT_FALSE(reasons.IsNew(batch));
  batch.set_wait_kind(pb::WAIT_NO_WORKER);
  EXPECT_TRUE(reasons.IsNew(batch));
}

TEST(WaitingWithoutAdvice, CountsTheJoiningWorkersAndKeepsOtherReasons) {
  pb::CommandReply status;
  EXPECT_EQ(WaitingWithoutAdvice(status), "");
  pb::BatchProgress& batch = *status.add_batches();
  batch.set_wait_kind(pb::WAIT_NO_WORKER);
  batch.set_waiting("the controller's sentence");
  EXPECT_EQ(WaitingWithoutAdvice(status), batch.waiting());
  status.add_members()->set_role(pb::WORKER);
  EXPECT_EQ(WaitingWithoutAdvice(status), "waiting for workers; 1 worker still joining");
}

TEST(SettingsLines, ShowTheCommandAsItWasTyped) {
  EXPECT_THAT(SettingsLines({}, {}), testing::IsEmpty());
  pb::Spec spec = client::NewSpec("exec");
  for (const char* word : {"./job", "{/.}.out", "two words", "{a,b}", "\x1b"}) spec.add_argv(word);
  spec.set_cwd("/a\nb");
  spec.mutable_halt()->set_percent(10);
  EXPECT_THAT(SettingsLines({}, spec),
              testing::ElementsAre("command:   ./job {/.}.out 'two words' '{a,b}' '\\x1b'",
                                   "directory: /a\\nb", "limits:    --halt soon,fail=10%"));
}

}  // namespace
}  // namespace fanmill::cli
