// Two folders of one path are the same directory, or those of two machines. R289
#include "lib/transfer/directory.h"

#include <gtest/gtest.h>

namespace fanmill {
namespace {

pb::Directory FolderOn(uint32_t boot, uint32_t name, uint64_t device, bool is_networked = false) {
  pb::Directory directory;
  directory.set_machine(uint64_t{boot} << 32 | name);
  directory.set_device(device);
  directory.set_inode(7);
  directory.set_is_networked(is_networked);
  return directory;
}

TEST(Directory, IsTheSameInAContainerAfterARebootAndOverTheNetwork) {
  EXPECT_TRUE(IsSameDirectory(FolderOn(1, 1, 1), FolderOn(1, 2, 1)));
  EXPECT_TRUE(IsSameDirectory(FolderOn(1, 1, 1), FolderOn(2, 1, 2)));
  EXPECT_TRUE(IsSameDirectory(FolderOn(1, 1, 1), FolderOn(2, 2, 2, true)));
  EXPECT_TRUE(IsSameDirectory(FolderOn(1, 1, 1, true), FolderOn(2, 2, 2)));
}

TEST(Directory, IsAnotherOneOnAClonedMachineOnAnotherDiskOrWithAnotherInode) {
  EXPECT_FALSE(IsSameDirectory(FolderOn(1, 1, 1), FolderOn(2, 2, 1)));
  EXPECT_FALSE(IsSameDirectory(FolderOn(1, 1, 1), FolderOn(1, 1, 2)));
  pb::Directory other = FolderOn(1, 1, 1, true);
  other.set_inode(8);
  EXPECT_FALSE(IsSameDirectory(FolderOn(1, 1, 1, true), other));
}

}  // namespace
}  // namespace fanmill
