#include "lib/journal/segments.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "lib/journal/disk.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

SegmentSpan Put(Segments& segments, std::string_view bytes) {
  absl::StatusOr<SegmentSpan> span = segments.Append(bytes);
  EXPECT_TRUE(span.ok()) << span.status();
  return span.value_or(SegmentSpan{});
}

std::string Got(const Segments& segments, const SegmentSpan& span) {
  const absl::StatusOr<std::string> bytes = segments.Read(span);
  return bytes.ok() ? *bytes : std::string(bytes.status().message());
}

std::vector<std::string> FilesIn(const std::string& directory) {
  std::vector<std::string> names;
  for (const auto& entry : std::filesystem::directory_iterator(directory)) {
    names.push_back(entry.path().filename());
  }
  return names;
}

using Names = std::vector<std::string>;

TEST(Segments, KeepOnlyTheNewestFilesOpen) {
  const TempDir dir;
  std::filesystem::create_directory(dir / "s");
  std::vector<SegmentSpan> known;
  for (uint64_t number = 10; number < 40; ++number) {
    const std::string path = dir / ("s/0000" + std::to_string(number));
    std::ofstream(path) << "old";
    std::filesystem::resize_file(path, kSegmentBytesMax);
    known.push_back({number, 0, 3});
    known.push_back({number, kSegmentBytesMax - 1, 1});
  }
  const size_t open_before = FilesIn("/proc/self/fd").size();
  Segments segments(dir / "s");
  ASSERT_TRUE(segments.Recover(known).ok());
  EXPECT_EQ(Put(segments, "new").segment, 40u);
  EXPECT_EQ(Got(segments, known[0]), "old");
  EXPECT_TRUE(segments.Erase(known[0]));
  EXPECT_TRUE(segments.Sync().ok());
  EXPECT_EQ(Got(segments, known[0]), std::string(3, '\0'));
  EXPECT_EQ(FilesIn("/proc/self/fd").size(), open_before + kCachedSegments);
}

TEST(Segments, GiveBackAfterARestartWhatTheirOwnerKnowsOf) {
  const TempDir dir;
  std::vector<SegmentSpan> known;
  {
    Segments segments(dir / "s");
    known = {Put(segments, "one"), Put(segments, "three")};
    ASSERT_TRUE(segments.Sync().ok());
    segments.Settle();
    Put(segments, "never committed");
  }
  Segments again(dir / "s");
  ASSERT_TRUE(again.Recover(known).ok());
  EXPECT_EQ(std::filesystem::file_size(dir / "s/000001"), 8u);
  EXPECT_EQ(Got(again, known[1]), "three");
  EXPECT_EQ(Got(again, Put(again, "four")), "four");
  EXPECT_EQ(Got(again, known[0]), "one");
}

TEST(Segments, KeepTheNeighboursOfADamagedSpanThatIsDropped) {
  for (const SegmentSpan damaged : {SegmentSpan{1, 3, 1 << 20}, {1, 1, 3}, {1, 7, 3}}) {
    const TempDir dir;
    Segments before(dir / "s");
    Put(before, "onetwothree");
    const SegmentSpan one{1, 0, 3}, three{1, 6, 5};
    Segments segments(dir / "s");
    ASSERT_TRUE(segments.Recover({one, damaged, three}).ok());
    segments.Drop(damaged);
    segments.Settle();
    EXPECT_EQ(Got(segments, one), "one");
    EXPECT_EQ(Got(segments, three), "three");
  }
}

TEST(Segments, ReportASpanOutsideTheirFileAsLost) {
  const TempDir dir;
  Segments segments(dir / "s");
  Put(segments, "one");
  for (const uint64_t far : {uint64_t{4}, uint64_t{1} << 50, UINT64_MAX}) {
    EXPECT_TRUE(absl::IsDataLoss(segments.Read({1, far, 3}).status())) << far;
    EXPECT_TRUE(absl::IsDataLoss(segments.Read({1, 1, far}).status())) << far;
  }
}

TEST(Segments, AreMadeAtTheFirstByteAndGoWithTheLast) {
  const TempDir dir;
  Segments segments(dir / "s");
  ASSERT_TRUE(segments.Recover({}).ok());
  EXPECT_FALSE(std::filesystem::exists(dir / "s"));
  const SegmentSpan one = Put(segments, "one");
  segments.Settle();
  segments.Drop(one);
  EXPECT_EQ(FilesIn(dir / "s"), Names{"000001"}) << "its owner may take that back";
  segments.Settle();
  EXPECT_EQ(FilesIn(dir / "s"), Names());
  EXPECT_EQ(Put(segments, "two").segment, 2u);
}

// Bytes of the file that are in the system's cache.
uint64_t CachedOf(const std::string& path) {
  const size_t size = std::filesystem::file_size(path);
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  void* const mapped = mmap(nullptr, size, PROT_READ, MAP_SHARED, file.get(), 0);
  EXPECT_NE(mapped, MAP_FAILED);
  const auto page = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  std::vector<unsigned char> pages((size + page - 1) / page);
  EXPECT_EQ(mincore(mapped, size, pages.data()), 0);
  munmap(mapped, size);
  return page * std::ranges::count_if(pages, [](unsigned char in) { return (in & 1) != 0; });
}

TEST(Segments, LeaveTheCacheOnceTheyAreOldAndSynced) {
  const TempDir dir;
  struct statfs disk = {};
  ASSERT_EQ(statfs(std::string(dir / ".").c_str(), &disk), 0);
  if (disk.f_type == TMPFS_MAGIC) GTEST_SKIP() << "its files are nowhere else";
  Segments segments(dir / "s");
  const std::string whole(kSegmentBytesMax, 'a');
  for (uint64_t i = 0; i < kCachedSegments; ++i) {
    Put(segments, whole);
    ASSERT_TRUE(segments.Sync().ok());
    segments.Settle();
  }
  EXPECT_GT(CachedOf(dir / "s/000001"), kSegmentBytesMax / 2);
  const SegmentSpan next = Put(segments, "b");
  EXPECT_EQ(next.segment, kCachedSegments + 1);
  EXPECT_LT(CachedOf(dir / "s/000001"), kSegmentBytesMax / 2);
  EXPECT_GT(CachedOf(dir / "s/000002"), kSegmentBytesMax / 2);
  EXPECT_EQ(Got(segments, {1, 0, 3}), "aaa");
}

TEST(Segments, BeginAnotherAtTheirLimit) {
  const TempDir dir;
  Segments segments(dir / "s");
  const SegmentSpan first = Put(segments, std::string(kSegmentBytesMax - 1, 'a'));
  const SegmentSpan second = Put(segments, "bc");  // below the limit when it came
  const SegmentSpan third = Put(segments, "d");
  segments.Settle();
  EXPECT_EQ(first.segment, 1u);
  EXPECT_EQ(second.segment, 1u);
  EXPECT_EQ(third.segment, 2u);
  segments.Drop(first);
  segments.Drop(second);
  segments.Settle();
  EXPECT_EQ(FilesIn(dir / "s"), Names{"000002"});
  EXPECT_EQ(Got(segments, third), "d");
}

TEST(Segments, MakeRoomBeforeTheWholeFileMayGo) {
  const TempDir dir;
  Segments segments(dir / "s");
  const SegmentSpan large = Put(segments, std::string(8 << 20, 'x'));
  const SegmentSpan small = Put(segments, "small");
  ASSERT_TRUE(segments.Sync().ok());
  segments.Settle();
  const auto free_before = std::filesystem::space(dir / "s").available;
  segments.Drop(large);
  segments.Settle();
  EXPECT_GT(std::filesystem::space(dir / "s").available, free_before);
  EXPECT_EQ(Got(segments, small), "small");
}

TEST(Segments, DelayHolesUpToALimit) {
  const TempDir dir;
  Segments segments(dir / "s");
  const SegmentSpan one = Put(segments, "one"), two = Put(segments, "two");
  const SegmentSpan six = Put(segments, "six"), ten = Put(segments, "ten");
  const auto drop = [&](const SegmentSpan& span) {
    segments.Drop(span);
    segments.Settle(3);
  };
  drop(six);
  EXPECT_EQ(Got(segments, {1, 0, 12}), "onetwosixten");
  drop(one);
  EXPECT_EQ(Got(segments, {1, 0, 12}), std::string("\0\0\0two\0\0\0ten", 12));
  drop(ten);
  EXPECT_TRUE(segments.has_unfreed());
  drop(two);
  EXPECT_EQ(FilesIn(dir / "s"), Names());
  const SegmentSpan next = Put(segments, "in the next file");
  segments.FreeDropped();
  EXPECT_FALSE(segments.has_unfreed());
  EXPECT_EQ(Got(segments, next), "in the next file");
}

TEST(Segments, TakeBackWhatWasNotCommitted) {
  const TempDir dir;
  Segments segments(dir / "s");
  const SegmentSpan one = Put(segments, "one");
  segments.Settle();
  Put(segments, "two");
  Put(segments, "three");
  segments.Drop(one);
  segments.Rollback();
  EXPECT_EQ(std::filesystem::file_size(dir / "s/000001"), 3u);
  segments.Settle();
  EXPECT_EQ(Got(segments, one), "one");
  EXPECT_EQ(Put(segments, "four").offset, 3u);
}

TEST(Segments, RemoveWhatNobodyKnowsAndMissWhatIsGone) {
  const TempDir dir;
  SegmentSpan known;
  {
    Segments segments(dir / "s");
    known = Put(segments, "known");
    segments.Settle();
  }
  WriteFile(dir / "s/000007", "what a crash left");
  {
    Segments again(dir / "s");
    ASSERT_TRUE(again.Recover({known}).ok());
    EXPECT_EQ(FilesIn(dir / "s"), Names{"000001"});
  }
  std::filesystem::resize_file(dir / "s/000001", 2);
  {
    Segments shortened(dir / "s");
    ASSERT_TRUE(shortened.Recover({known}).ok());
    EXPECT_EQ(shortened.Read(known).status().code(), absl::StatusCode::kDataLoss);
  }
  std::filesystem::remove(dir / "s/000001");
  Segments gone(dir / "s");
  ASSERT_TRUE(gone.Recover({known}).ok());
  EXPECT_EQ(gone.Read(known).status().code(), absl::StatusCode::kDataLoss);
  EXPECT_EQ(Put(gone, "new").segment, 2u) << "never where something is missing";
}

// R238
TEST(Segments, KeepDroppedBytesUntilTheLastHoldEnds) {
  const TempDir dir;
  if (DiskAt(dir / "").free < 2 * kHoldFreeBytesMin) GTEST_SKIP() << "the disk is too full";
  Segments segments(dir / "s");
  const SegmentSpan one = Put(segments, "one"), two = Put(segments, "two");
  std::vector<FileDescriptor> holds(2);
  for (FileDescriptor& hold : holds) hold = HoldSegments(dir / "");
  for (const SegmentSpan& span : {one, two}) {
    segments.Drop(span);
    segments.Settle();
    EXPECT_EQ(Got(segments, one) + Got(segments, two), "onetwo");
    holds.erase(holds.begin());
  }
  EXPECT_TRUE(segments.has_unfreed());
  segments.FreeDropped();
  EXPECT_EQ(FilesIn(dir / "s"), Names{});
}

TEST(Segments, KeepNewBytesInAFileThatBecameEmptyDuringAHold) {
  const TempDir dir;
  Segments segments(dir / "s");
  const FileDescriptor hold = HoldSegments(dir / "");
  const SegmentSpan old = Put(segments, "old");
  segments.Drop(old);
  segments.Settle();
  const SegmentSpan fresh = Put(segments, "new");
  segments.Settle();
  segments.FreeDropped(/*ignores_hold=*/true);
  EXPECT_FALSE(segments.has_unfreed());
  EXPECT_EQ(Got(segments, fresh), "new");
}

// In a file system of 1 MiB of its own, which only root can make.
TEST(Segments, KeepWhatTheyHadWhenTheDiskIsFull) {
  const TempDir dir;
  std::filesystem::create_directory(dir / "small");
  if (mount("none", (dir / "small").c_str(), "tmpfs", 0, "size=1m") != 0)
    GTEST_SKIP() << "only root can mount a file system";
  {
    Segments segments(dir / "small/s");
    const SegmentSpan fits = Put(segments, "fits");
    const absl::Status full = segments.Append(std::string(2 << 20, 'x')).status();
    EXPECT_EQ(full.code(), absl::StatusCode::kResourceExhausted);
    EXPECT_NE(full.message().find("free some space on that disk"), std::string::npos);
    EXPECT_EQ(Got(segments, fits), "fits");
    EXPECT_EQ(std::filesystem::file_size(dir / "small/s/000001"), 4u);
    const FileDescriptor hold = HoldSegments(dir / "small");
    segments.Drop(fits);
    segments.Settle();
    EXPECT_EQ(FilesIn(dir / "small/s"), Names{}) << "a hold does not keep scarce space";
  }
  umount((dir / "small").c_str());
}

}  // namespace
}  // namespace fanmill
