// What becomes of the space that deleted rows leave in a journal's file.
#include <gtest/gtest.h>
#include <sys/mount.h>

#include <chrono>
#include <filesystem>
#include <thread>

#include "tests/journal/journal_talk.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

constexpr uint64_t kRowBytes = 32 << 10;
constexpr uint64_t kRows = 700;
constexpr uint64_t kBytes = kRows * kRowBytes;
constexpr uint64_t kNearlyAll = kBytes / 10 * 9;

void WriteBatch(Talk& talk, uint64_t from, uint32_t batch) {
  for (uint64_t row = from; row < from + kRows; ++row) {
    talk.Write(row, batch, std::string(kRowBytes, 'x'));
  }
  talk.AwaitDurable(from + kRows - 1);
}

TEST(JournalSpace, OfADeletedBatchGoesBackToTheDisk) {
  const TempDir dir;
  const std::string file = dir / "x.db";
  Talk talk(file);
  WriteBatch(talk, 1, 1);
  WriteBatch(talk, 1 + kRows, 2);
  talk.Forget(1, {}, kBytes);
  const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds(20);
  while (std::filesystem::file_size(file) > kBytes + 2 * kShrinkBytes) {
    ASSERT_LT(std::chrono::steady_clock::now(), give_up) << std::filesystem::file_size(file);
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  EXPECT_EQ(talk.Read(2, 1, 2 * kBytes).rows.size(), kRows);
  talk.Close();
  EXPECT_EQ(Talk(file).recovered.size(), kRows);
}

// A node that heard of the commit first would use the room of those rows a second time.
TEST(JournalSpace, OfALargeCommitIsReportedTogetherWithIt) {
  constexpr uint64_t kLargeBytes = 512 << 10;
  constexpr uint64_t kLargeRows = 32;
  const TempDir dir;
  Talk talk(dir / "x.db", "ledger", Durability::kFull, false, kLargeRows * kLargeBytes);
  for (uint64_t row = 1; row < kLargeRows; ++row) {
    talk.Write(row, 1, std::string(kLargeBytes, 'x'));
    talk.Ask(1, 1, kBytes);  // The read keeps the journal busy after the commit.
    talk.AwaitDurable(row);
    ASSERT_LE(talk.room.back(), (kLargeRows - row) * kLargeBytes) << row;
  }
}

// `alone`: a file that never gets shorter, as those of older versions. In a file system of its own,
// which only root can make. It has no space for two batches.
TEST(JournalSpace, OfADeletedBatchIsRoomForTheNextAtOnce) {
  for (const bool alone : {false, true}) {
    const TempDir dir;
    const std::string small = dir / "small";
    std::filesystem::create_directory(small);
    if (mount("none", small.c_str(), "tmpfs", 0, "size=40m") != 0)
      GTEST_SKIP() << "only root can mount a file system";
    {
      Talk talk(small + "/x.db", "ledger", Durability::kOs, alone);
      for (uint32_t batch = 1; batch <= 4; ++batch) {
        const uint64_t from = 1 + (batch - 1) * kRows;
        WriteBatch(talk, from, batch);
        while (talk.room.back() > kNearlyAll && talk.Hear()) {
        }
        EXPECT_LT(talk.room.back(), kNearlyAll) << "there is no room for two";
        talk.Forget(batch, {}, kBytes);
        while (talk.room.back() < kNearlyAll && talk.Hear()) {
        }
        EXPECT_GE(talk.room.back(), kNearlyAll) << batch;
      }
      EXPECT_EQ(talk.trouble(), "");
    }
    umount(small.c_str());
  }
}

}  // namespace
}  // namespace fanmill
