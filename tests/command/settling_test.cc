// When the files of a running task count as one set. R294
#include "lib/files/settling.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "lib/core/random.h"

namespace fanmill {
namespace {

constexpr Instant kBegan{Seconds(1000)};

// In each round, it computes, and then writes its files in order, with a gap before each one.
struct SavingTask {
  Duration Round() const { return computes + files * (gap + writes); }
  Instant OpenOf(int64_t round, int file) const {
    return kBegan + round * Round() + computes + file * (gap + writes) + gap;
  }

  // Returns the files, and sets `round` to that of a consistent set, or else to -1.
  std::vector<Settling::Sight> At(Instant now, int64_t& round) const {
    std::vector<Settling::Sight> sights;
    std::vector<int64_t> rounds;
    for (int file = 0; file < files; ++file) {
      rounds.push_back(now < OpenOf(0, file) ? -1 : (now - OpenOf(0, file)) / Round());
      for (int64_t each = has_new_names ? 0 : rounds.back(); each >= 0 && each <= rounds.back();
           ++each) {
        const Instant changed = std::min(now, OpenOf(each, file) + writes);
        sights.push_back({std::to_string(has_new_names ? each : 0) + "/" + std::to_string(file),
                          static_cast<uint64_t>(changed.time_since_epoch().count()), changed,
                          changed == now});
      }
    }
    const bool is_written = std::ranges::any_of(sights, &Settling::Sight::is_open);
    round = rounds.front() == rounds.back() && !is_written ? rounds.front() : -1;
    if (has_log)
      sights.push_back({"train.log", static_cast<uint64_t>((now - kBegan).count()), now, true});
    return sights;
  }

  Duration computes;
  Duration gap;
  Duration writes;
  int files;
  bool has_new_names;
  bool has_log;
};

TEST(Settling, FindsEachSetOfATaskThatComputesLongerThanItSaves) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    Random random(seed);
    const auto draw = [&random](uint64_t most) {
      return 1 + static_cast<int>(random.Uniform(most));
    };
    SavingTask task{{}, Millis(draw(500)), Millis(draw(500)), draw(4), draw(2) == 1, draw(2) == 1};
    task.computes = std::max(Millis(200), (2 + draw(20)) * task.files * (task.gap + task.writes));
    Settling settling(kBegan, Seconds(60));
    int64_t found = 0;
    for (Instant now = kBegan; now < kBegan + 7 * task.Round(); now += task.Round() / 97) {
      int64_t round = 0;
      const auto sights = task.At(now, round);
      if (settling.Look(now, sights) > now || now < task.OpenOf(0, 0)) continue;
      ASSERT_GE(round, 0) << "seed " << seed << " takes a mixed set";
      found += round == found ? 1 : 0;
    }
    EXPECT_EQ(found, 6) << seed;
  }
}

TEST(Settling, CatchesUpWithAFileThatChangesMoreOftenThanItIsSeen) {
  Settling settling(kBegan, Seconds(60));
  Instant now = kBegan + Seconds(30);
  for (int looks = 0; looks < 20; ++looks) {
    const int64_t step = (now - kBegan) / Millis(50);
    const Settling::Sight count{"count", static_cast<uint64_t>(step), kBegan + step * Millis(50)};
    const Instant settles = settling.Look(now, {&count, 1});
    if (settles <= now) return;
    now = std::min(settles, now + Seconds(1));
  }
  ADD_FAILURE() << "it never rests";
}

TEST(Settling, WaitsForAnOpenFileUntilItCountsAsALog) {
  Settling settling(kBegan, Seconds(1));
  const Settling::Sight open{"state.h5", 1, kBegan, true};
  EXPECT_EQ(settling.Look(kBegan, {&open, 1}), kNever);
  EXPECT_EQ(settling.Look(kBegan + kOpenAsLogAfter - Millis(1), {&open, 1}), kNever);
  EXPECT_LE(settling.Look(kBegan + kOpenAsLogAfter, {&open, 1}), kBegan + kOpenAsLogAfter);
  EXPECT_TRUE(settling.IsLog("state.h5"));
}

TEST(Settling, AwaitsAFileThatUsuallyFollowsAnother) {
  Settling settling(kBegan, Seconds(60));
  std::vector<Settling::Sight> files{{"a", 1, kBegan + Millis(100)},
                                     {"b", 1, kBegan + Millis(101)}};
  EXPECT_LE(settling.Look(kBegan + Millis(190), files), kBegan + Millis(190));
  files[0] = {"a", 2, kBegan + Millis(200)};
  EXPECT_EQ(settling.Look(kBegan + Seconds(3), files), kBegan + Millis(200) + kRestMax);
  files[1] = {"b", 2, kBegan + Seconds(4)};
  EXPECT_LE(settling.Look(kBegan + Seconds(6), files), kBegan + Seconds(6));
}

TEST(Settling, LetsADeletionRest) {
  Settling settling(kBegan, Seconds(60));
  const std::vector<Settling::Sight> both{{"a", 1, kBegan + Seconds(8)},
                                          {"b", 1, kBegan + Seconds(8)}};
  EXPECT_EQ(settling.Look(kBegan + Seconds(15), both), kBegan + Seconds(12));
  EXPECT_EQ(settling.Look(kBegan + Seconds(16), {&both[0], 1}), kBegan + Seconds(20));
}

}  // namespace
}  // namespace fanmill
