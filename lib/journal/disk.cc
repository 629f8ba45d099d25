#include "lib/journal/disk.h"

#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <filesystem>

#include "absl/strings/str_cat.h"
#include "lib/os/file.h"

namespace fanmill {
namespace {

// These are not in linux/magic.h, or only in its newer versions.
constexpr int64_t kBcachefsMagic = 0xCA451A4E;
constexpr int64_t kCifsMagic = 0xFF534D42;
constexpr int64_t kExfatMagic = 0x2011BAB0;
constexpr int64_t kJfsMagic = 0x3153464A;
constexpr int64_t kSmb2Magic = 0xFE534D42;
constexpr int64_t kZfsMagic = 0x2FC12FC1;

}  // namespace

DiskKind DiskKindOf(int64_t type) {
  switch (type) {
    case BTRFS_SUPER_MAGIC:
    case ECRYPTFS_SUPER_MAGIC:
    case EXT4_SUPER_MAGIC:  // and ext2, ext3
    case F2FS_SUPER_MAGIC:
    case MSDOS_SUPER_MAGIC:
    case NILFS_SUPER_MAGIC:
    case OVERLAYFS_SUPER_MAGIC:
    case RAMFS_MAGIC:
    case REISERFS_SUPER_MAGIC:
    case TMPFS_MAGIC:
    case XFS_SUPER_MAGIC:
    case kBcachefsMagic:
    case kExfatMagic:
    case kJfsMagic:
    case kZfsMagic:
      return DiskKind::kLocal;
    case AFS_SUPER_MAGIC:
    case CODA_SUPER_MAGIC:
    case NFS_SUPER_MAGIC:
    case SMB_SUPER_MAGIC:
    case kCifsMagic:
    case kSmb2Magic:
      return DiskKind::kNetwork;
    default:
      return DiskKind::kUnknown;
  }
}

Disk DiskAt(std::string path) {
  struct statfs disk = {};
  while (statfs(path.c_str(), &disk) != 0) {
    if (path == "/" || path == ".") return {};
    const std::string above = std::filesystem::path(path).parent_path();
    path = above.empty() ? "." : above;
  }
  Disk found{.kind = DiskKindOf(static_cast<uint32_t>(disk.f_type))};
  if (disk.f_blocks == 0) return found;  // as ramfs and some FUSE file systems report
  const auto block = static_cast<uint64_t>(disk.f_frsize);
  found.free = disk.f_bavail * block;
  found.size = disk.f_blocks * block;
  return found;
}

std::string DiskWarning(const std::string& directory) {
  if (DiskAt(directory).kind == DiskKind::kLocal) return "";
  return absl::StrCat(
      directory,
      " is not on a known local file system, so its lock may not stop processes on other machines. "
      "Never use this directory on two machines at once, or choose a local one with --state DIR");
}

std::string LocalState(const std::string& state) {
  const DiskKind kind = state.empty() ? DiskKind::kNetwork : DiskAt(state).kind;
  if (kind == DiskKind::kLocal) return state;
  const bool is_better =
      kind == DiskKind::kNetwork || DiskAt(TemporaryDirectory()).kind == DiskKind::kLocal;
  return is_better ? UsersFolder() : state;
}

}  // namespace fanmill
