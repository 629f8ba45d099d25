// The page of a batch with wide tasks that shared its slots. R171
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "monitor/page/batch_view.h"
#include "monitor/page/replay.h"
#include "monitor/page/report_page.h"
#include "tests/page/made_batch.h"

namespace fanmill::page {
namespace {

using testing::HasSubstr;
using testing::Not;

TEST(SharingPage, ReplaysWideTasksInTheirPlaces) {
  for (const bool has_attempts : {true, false}) {
    PageFacts facts = MakeBatch({});
    Widen(facts, 4);
    facts.details.set_every_attempt(has_attempts);
    const BatchView batch(facts);
    EXPECT_EQ(batch.slots, 16u);
    EXPECT_EQ(batch.workers[0].rows.size(), has_attempts ? 2u : 0u);
    EXPECT_NEAR(Replay(batch, Change::kNone).value_or(0), 2.5, 0.02);
    EXPECT_NEAR(Replay(batch, Change::kTwiceTheSlots).value_or(0), 1.28, 0.04);
  }
}

TEST(SharingPage, NamesTheOwnersAndTheScarceResourceAndEscapesThem) {
  PageFacts facts = MakeBatch({});
  AddUsage(facts);
  Widen(facts, 4);
  AddSharing(facts, "<i>");
  facts.report.set_cancel_reason("batch 2 <i>");
  const std::string page = ReportPage(facts);
  for (const char* text :
       {"batches of <bdi>alice&lt;i&gt;", "gpu&lt;i&gt; was scarce; offer more of it",
        "each row is 4 slots", "batch 2 &lt;i&gt;", "Try <code>--cpus 1 --memory 8G</code>"}) {
    EXPECT_THAT(page, HasSubstr(text));
  }
  EXPECT_THAT(page, Not(HasSubstr("gpu<i>")));
}

}  // namespace
}  // namespace fanmill::page
