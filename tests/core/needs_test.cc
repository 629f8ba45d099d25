// Needs and offers: their texts, their limits, and which worker suits. R164
#include "lib/core/needs.h"

#include <gtest/gtest.h>

#include "lib/core/limits.h"
#include "lib/core/resources.h"
#include "lib/core/size_text.h"
#include "lib/core/suits.h"

namespace fanmill {
namespace {

constexpr uint64_t kOneGib = uint64_t{1} << 30;

TEST(Sizes, NeedAUnit) {
  EXPECT_EQ(ParseSize("8G"), 8 * kOneGib);
  EXPECT_EQ(ParseSize("1.5gib"), 3 * kOneGib / 2);
  EXPECT_EQ(ParseSize("1024TB"), kMemoryBytesMax);
  for (const char* wrong : {"", "8", "G", "0M", "-1G", "1.2.3G", "8X", "8Gx", "1e3M", "1025T"}) {
    EXPECT_EQ(ParseSize(wrong), std::nullopt) << wrong;
  }
  EXPECT_EQ(FormatSize(3 * kOneGib / 2), "1536M");
}

TEST(Resources, ReadsListsAndRangesUpToTheLimit) {
  Resources resources;
  EXPECT_EQ(resources.AddOffer("gpu=0,GPU-a1,3-4"), "");
  EXPECT_EQ(resources.items["gpu"], (std::vector<std::string>{"0", "GPU-a1", "3", "4"}));
  EXPECT_EQ(resources.AddOffer("licence=1-4096"), "");
  for (const char* wrong : {"gpu=5", "a", "a=", "A=1", "memory=1", "a=1,1", "a=4-1", "a=0-4096",
                            "a=0-4294967295", "a=x y"}) {
    EXPECT_NE(resources.AddOffer(wrong), "") << wrong;
  }
  EXPECT_EQ(WhyInvalid(resources.ToOffer()), nullptr);
}

TEST(Needs, RejectsRepeatedResourcesAndTooManyTags) {
  v1::Needs needs;
  for (size_t tag = 0; tag < kTagsMax; ++tag) needs.add_not_on(std::to_string(tag));
  v1::Amount& gpu = *needs.add_items();
  gpu.set_name("gpu");
  gpu.set_count(1);
  EXPECT_EQ(WhyInvalid(needs), nullptr);
  v1::Needs more = needs;
  more.add_on()->add_any("ssd");
  EXPECT_NE(WhyInvalid(more), nullptr);
  *needs.add_items() = gpu;
  EXPECT_NE(WhyInvalid(needs), nullptr);
}

TEST(Needs, AllowsAShareOfOneItemOfOneResource) {  // R240
  v1::Needs needs;
  v1::Amount& gpu = *needs.add_items();
  gpu.set_name("gpu");
  gpu.set_count(1);
  for (const uint32_t shares : {1u, kSharesMax + 1, 2u, kSharesMax}) {
    gpu.set_shares(shares);
    EXPECT_EQ(WhyInvalid(needs) == nullptr, shares == 2 || shares == kSharesMax) << shares;
  }
  v1::Offer offer;
  *offer.add_items() = gpu;
  EXPECT_STREQ(WhyInvalid(offer), "a share in an offer");
  (*needs.add_items() = gpu).set_name("key");
  EXPECT_STREQ(WhyInvalid(needs), "shares of several resources");
  gpu.set_count(2);
  EXPECT_STREQ(WhyInvalid(needs), "invalid share");
}

TEST(Suits, ComparesAmountsAndTags) {
  const Offer offer{{"exec"}, kRevision, {16, 60 * kOneGib, {{"gpu", 2}}}, {"h2", "ssd"}};
  Needs needs{"exec", kRevision, {4, 8 * kOneGib, {{"gpu", 1}}}, {{"h7", "ssd"}, {"h2"}}, {"h3"}};
  EXPECT_TRUE(Suits(offer, needs));
  EXPECT_EQ(Places(offer.amounts, needs.amounts), 2u);
  needs.amounts = {4, 100 * kOneGib};
  Mismatch mismatch(needs);
  mismatch.Add(offer, "h2");
  EXPECT_EQ(mismatch.Text(),
            "no worker has 4 CPUs and 100 GiB of memory; the closest, h2, has 16 CPUs and "
            "60 GiB of memory");
  needs.not_on.emplace_back("ssd");
  EXPECT_EQ(Suits(offer, needs).lack, Suitability::Lack::kTags);
}

}  // namespace
}  // namespace fanmill
