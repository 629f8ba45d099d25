// The texts of `list` and `status` about batches.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "cli/batch/batch_settings.h"
#include "cli/batch/outlook.h"
#include "cli/batch/status_json.h"
#include "cli/batch/tables.h"

namespace fanmill::cli {
namespace {

std::string TextOfLeft(double least, double likely, double most, double rate = 0) {
  return OutlookText({.slots = 1, .left = {{least, likely, most}}, .tasks_per_s = rate});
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
  outlooks.running[12] = {.slots = 24, .left = {{300, 370, 470}}};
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

TEST(SettingsLines, ShowTheCommandAsItWasTyped) {
  pb::Spec spec;
  for (const char* word : {"./job", "{/.}.out", "two words", "{a,b}", "\x1b"}) spec.add_argv(word);
  spec.set_cwd("/a\nb");
  spec.mutable_halt()->set_percent(10);
  EXPECT_THAT(SettingsLines({}, spec),
              testing::ElementsAre("command:   ./job {/.}.out 'two words' '{a,b}' '\\x1b'",
                                   "directory: /a\\nb", "limits:    --halt soon,fail=10%"));
}

}  // namespace
}  // namespace fanmill::cli
