// What statfs reports about a disk, and how much of it a journal takes.
#include "lib/journal/disk.h"

#include <gtest/gtest.h>
#include <linux/magic.h>

#include <initializer_list>

#include "lib/journal/disk_room.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

constexpr uint64_t kMiB = 1 << 20;
// Older kernel headers lack these.
constexpr int64_t kSmb2 = 0xFE534D42, kCifs = 0xFF534D42, kCeph = 0x00C36400, kFuse = 0x65735546;

TEST(Disk, IsLocalOnlyWithAKnownFileSystem) {
  for (const int64_t type :
       std::initializer_list<int64_t>{EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, TMPFS_MAGIC,
                                      OVERLAYFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC}) {
    EXPECT_EQ(DiskKindOf(type), DiskKind::kLocal) << type;
  }
  for (const int64_t type : std::initializer_list<int64_t>{
           NFS_SUPER_MAGIC, SMB_SUPER_MAGIC, kSmb2, kCifs, AFS_SUPER_MAGIC, CODA_SUPER_MAGIC}) {
    EXPECT_EQ(DiskKindOf(type), DiskKind::kNetwork) << type;
  }
  constexpr int64_t kLustre = 0x0BD00BD0, kBeeGfs = 0x19830326, kGpfs = 0x47504653;
  for (const int64_t type : std::initializer_list<int64_t>{kLustre, kBeeGfs, kGpfs, kCeph,
                                                           V9FS_MAGIC, kFuse, AFS_FS_MAGIC, 1}) {
    EXPECT_EQ(DiskKindOf(type), DiskKind::kUnknown) << type;
  }
}

TEST(Disk, IsThatOfTheNearestDirectoryAbove) {
  EXPECT_EQ(DiskAt("/proc/self/missing/file").kind, DiskKind::kUnknown);
  const TempDir dir;
  EXPECT_EQ(DiskAt(dir / "missing/file").size, DiskAt(dir / ".").size);
  EXPECT_EQ(DiskAt("missing/file").size, DiskAt(".").size);
}

TEST(Disk, IsEndlessIfTheFileSystemReportsNoSize) { EXPECT_EQ(DiskAt("/proc").free, Disk().free); }

TEST(DiskRoom, LeavesAReserveOfAnEighthAtMost) {
  EXPECT_EQ(RoomOn({.free = 80 * kMiB, .size = 80 * kMiB}, 0), 70 * kMiB);
  EXPECT_EQ(RoomOn({.free = 10 * kMiB, .size = 80 * kMiB}, 0), 0u);
  EXPECT_EQ(RoomOn({.free = 100 * kMiB, .size = uint64_t{1} << 50}, 0),
            100 * kMiB - kDiskReserveBytesMax);
}

TEST(DiskRoom, HasFreePartsOfTheFileWhileTheDiskTakesItsLog) {
  EXPECT_EQ(RoomOn({.free = 30 * kMiB, .size = 80 * kMiB}, 7 * kMiB), 27 * kMiB);
  EXPECT_EQ(RoomOn({.free = 6 * kMiB, .size = 80 * kMiB}, 7 * kMiB), 7 * kMiB);
  EXPECT_EQ(RoomOn({.free = 5 * kMiB, .size = 80 * kMiB}, 7 * kMiB), 0u);
}

// What a trial finds depends on the disk of the test; another program may fill it.
TEST(DiskRoom, AfterAFullQuotaIsWhatWasDeletedOrATrialFinds) {
  const TempDir dir;
  DiskRoom room(dir / "x.db");
  const uint64_t disk = room.Bytes(500 * kMiB, 0);
  if (disk < 4096 * kMiB) GTEST_SKIP() << "a small disk";
  room.OnFull(500 * kMiB);
  const uint64_t found = room.Bytes(500 * kMiB, 0);
  EXPECT_GT(found, 0u);
  EXPECT_LE(found, (uint64_t{1} << 30) - kDiskReserveBytesMax);
  EXPECT_EQ(room.Bytes(490 * kMiB, 0), found + 10 * kMiB);
  EXPECT_TRUE(std::filesystem::is_empty(dir / "."));
}

}  // namespace
}  // namespace fanmill
