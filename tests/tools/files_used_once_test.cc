// The files of a long-lived tool's tasks leave the cache, unless several tasks use them.
#include "worker/files/files_used_once.h"

#include <gtest/gtest.h>

namespace fanmill {
namespace {

// Returns the names of the files that leave, side by side.
std::string UseFile(FilesUsedOnce& files, const std::string& name, uint64_t size) {
  pb::Content content;
  content.set_name(name);
  content.set_size(size);
  std::string names;
  for (const pb::Content& leaving : files.OnUse({content})) names += leaving.name();
  return names;
}

TEST(FilesUsedOnce, TheOldestFileLeavesAboveTheLimitOfBytes) {
  FilesUsedOnce files;
  EXPECT_EQ(UseFile(files, "a", FilesUsedOnce::kBytesMax), "");
  EXPECT_EQ(UseFile(files, "b", 1), "");
  EXPECT_EQ(UseFile(files, "c", 1), "a");
}

TEST(FilesUsedOnce, ALargeFileStaysIfTheNextTaskUsesIt) {
  FilesUsedOnce files;
  for (const char* name : {"a", "a", "b"}) EXPECT_EQ(UseFile(files, name, 1 << 30), "");
  EXPECT_EQ(UseFile(files, "c", 1), "b");
}

TEST(FilesUsedOnce, AFileThatComesBackStays) {
  FilesUsedOnce files;
  std::string left;
  for (const char* name : {"a", "b", "a", "b", "c", "d"}) left += UseFile(files, name, 1 << 30);
  EXPECT_EQ(left, "abc");
}

TEST(FilesUsedOnce, SmallFilesLeaveInTheirOrderAlsoBeyondTheNamesThatItRemembers) {
  FilesUsedOnce files;
  constexpr size_t kKept = FilesUsedOnce::kFilesMax + 1;
  for (size_t i = 0; i < 2 * FilesUsedOnce::kSeenMax; ++i) {
    ASSERT_EQ(UseFile(files, std::to_string(i), 1), i < kKept ? "" : std::to_string(i - kKept));
  }
}

}  // namespace
}  // namespace fanmill
