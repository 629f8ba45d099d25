// The ventilator keeps tasks away from items that fail.
#include <gtest/gtest.h>

#include <string>

#include "lib/core/limits.h"
#include "ventilator/batch/item_record.h"

namespace fanmill::ventilator {
namespace {

// The only worker has the incarnation 7, and three GPUs.
class FailingItems : public testing::Test {
 protected:
  FailingItems() { ready_.Add(now_, "h1", {{"exec"}, 0, {4, 0, {{"gpu", 3}}}}, kNever, "w", 7); }

  void End(const std::string& items, bool is_ok, int times = 1) {
    pb::Finished finished;
    for (; times > 0; --times)
      *(is_ok ? finished.add_ok_items() : finished.add_failed_items()) = items;
    record_.OnFinished(now_, 7, finished);
  }
  std::string Barred(TriedHosts* tried = nullptr) {
    return FormatLabels(record_.Barred(now_, 7, tried));
  }

  Instant now_{Seconds(1)};
  ReadyHosts ready_;
  const Needs needs_{"exec", 0, {1, 0, {{"gpu", 1}}}};
  HostRecord hosts_{ready_, needs_};
  ItemRecord record_{ready_, needs_, hosts_};
};

TEST_F(FailingItems, AreSetAsideUnlessAllWouldBe) {  // R202
  End("gpu=1", false, 4);
  EXPECT_EQ(Barred(), "");
  End("gpu=1", false);
  End("gpu=0", true);
  EXPECT_EQ(record_.Describe().at(0), "w: gpu=1 is set aside, because its last 5 tasks failed");
  End("gpu=2", false, 5);
  EXPECT_EQ(Barred(), "gpu=1,2");
  End("gpu=0", false, 5);
  EXPECT_EQ(Barred(), "");
  EXPECT_TRUE(record_.Describe().empty());
}

TEST_F(FailingItems, StayInUseIfTasksOftenFailElsewhere) {  // R202
  End("gpu=0", false, 3);
  End("gpu=0", true, 3);
  End("gpu=1", false, 15);
  EXPECT_EQ(Barred(), "");
}

TEST_F(FailingItems, GetEverRarerTestsUntilOneSucceeds) {  // R202
  End("gpu=1", false, 4);
  for (const int seconds : {1, 4, 16, 64, 256}) {
    End("gpu=1", false);
    EXPECT_EQ(Barred(), "gpu=1");
    now_ += Seconds(seconds);
    EXPECT_EQ(hosts_.due(), now_);
    hosts_.Advance(now_);
    EXPECT_EQ(Barred(), "");
  }
  End("gpu=1", true);
  End("gpu=1", false);
  EXPECT_EQ(Barred(), "");
}

TEST_F(FailingItems, MakeARetryWaitAMinuteForEachFailure) {  // R201
  TriedHosts tried;
  End("gpu=1", false, 2);
  End("gpu=2", false);
  record_.OnFailure(now_, 7, "gpu=1", tried);
  for (const char* barred : {"gpu=1,2", "gpu=1", ""}) {
    EXPECT_EQ(Barred(&tried), barred);
    now_ += Seconds(60);
  }
}

TEST(ItemsText, HasOnlyWholeAndValidItems) {  // R201
  const ItemLists items = {{"gpu", {"0", "a=b"}}, {"licence", {"3"}}};
  EXPECT_EQ(FormatItems(items), "gpu=0,a=b licence=3");
  EXPECT_EQ(ParseItems("gpu=0,,a=b,\n  x =1 licence=3"), items);
  const std::string item(kItemBytesMax, 'x');
  EXPECT_EQ(ParseItems(FormatItems({{"gpu", std::vector(kItemsMax, item)}})).at("gpu"),
            std::vector(7, item));
}

}  // namespace
}  // namespace fanmill::ventilator
