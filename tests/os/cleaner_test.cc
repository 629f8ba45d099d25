#include "lib/os/cleaner.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/file.h>

#include <thread>

#include "lib/os/stamp.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

TEST(HoldFolder, BeginsWhenASlowCleanerHasLeft) {
  const TempDir dir;
  const FileDescriptor cleaner(open((dir / "").c_str(), O_RDONLY | O_CLOEXEC));
  ASSERT_EQ(flock(cleaner.get(), LOCK_EX), 0);
  FileDescriptor hold = HoldFolder(dir / "", std::chrono::seconds(0));
  do {
    flock(cleaner.get(), LOCK_UN);
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  } while (flock(cleaner.get(), LOCK_EX | LOCK_NB) == 0);
  hold = FileDescriptor();
  EXPECT_EQ(flock(cleaner.get(), LOCK_EX), 0);
}

TEST(KeepFolder, MarksNewFilesButNoTargetOfALink) {
  const TempDir dir, other;
  ASSERT_TRUE(ReplaceFile(other / "file", "", false).ok());
  std::filesystem::create_symlink(other / "", dir / "link");
  KeepFolder(dir / "");
  ASSERT_TRUE(ReplaceFile(dir / "file", "", false).ok());
  EXPECT_EQ(Stamp::Of(dir / "file").mode & ALLPERMS, 01600u);
  EXPECT_EQ(Stamp::Of(other / "file").mode & ALLPERMS, 0600u);
}

}  // namespace
}  // namespace fanmill
