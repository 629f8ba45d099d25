// The files of a long-lived tool's tasks leave the cache when later tasks bring new ones.
#include "worker/files/idle_files.h"

#include <gtest/gtest.h>

namespace fanmill {
namespace {

// Returns the names of the files that leave, side by side.
std::string UseFile(IdleFiles& files, const std::string& name, uint64_t size) {
  pb::Content content;
  content.set_name(name);
  content.set_size(size);
  std::string names;
  for (const pb::Content& leaving : files.OnUse({content})) names += leaving.name();
  return names;
}

TEST(IdleFiles, TheOldestFileLeavesAboveTheLimitOfBytes) {
  IdleFiles files;
  EXPECT_EQ(UseFile(files, "a", IdleFiles::kBytesMax), "");
  EXPECT_EQ(UseFile(files, "b", 1), "");
  EXPECT_EQ(UseFile(files, "c", 1), "a");
}

TEST(IdleFiles, ALargeFileStaysIfTheNextTaskUsesIt) {
  IdleFiles files;
  for (const char* name : {"a", "a", "b"}) EXPECT_EQ(UseFile(files, name, 1 << 30), "");
  EXPECT_EQ(UseFile(files, "c", 1), "b");
}

TEST(IdleFiles, AFileThatComesBackStays) {
  IdleFiles files;
  std::string left;
  for (const char* name : {"a", "b", "a", "b", "c", "d"}) left += UseFile(files, name, 1 << 30);
  EXPECT_EQ(left, "abc");
}

TEST(IdleFiles, AFileOfSeveralTasksLeavesAfterNewFilesOfTwiceItsSize) {
  IdleFiles files;
  std::string left;
  for (const char* name : {"a", "a", "b", "b", "c", "c", "d"})
    left += UseFile(files, name, 1 << 30);
  EXPECT_EQ(left, "");
  EXPECT_EQ(UseFile(files, "d", 1 << 30), "a");
}

TEST(IdleFiles, SmallFilesLeaveInTheirOrderAlsoBeyondTheNamesThatItRemembers) {
  IdleFiles files;
  constexpr size_t kKept = IdleFiles::kFilesMax + 1;
  for (size_t i = 0; i < 2 * IdleFiles::kSeenMax; ++i) {
    ASSERT_EQ(UseFile(files, std::to_string(i), 1), i < kKept ? "" : std::to_string(i - kKept));
  }
}

}  // namespace
}  // namespace fanmill
