// Disk: what statfs reports about the disk below a path.
#ifndef FANMILL_LIB_JOURNAL_DISK_H_
#define FANMILL_LIB_JOURNAL_DISK_H_

#include <cstdint>
#include <string>

namespace fanmill {

// How far a file system keeps locks and synced data.
enum class DiskKind {
  kLocal,    // reliably, because it is known to belong to this machine
  kUnknown,  // perhaps not between machines: Lustre, BeeGFS, GPFS, CephFS, sshfs, and all others
  kNetwork,  // not reliably: NFS, SMB, AFS
};
DiskKind DiskKindOf(int64_t type);  // `type`: f_type of statfs

struct Disk {
  DiskKind kind = DiskKind::kLocal;
  uint64_t free = uint64_t{1} << 62;  // bytes for this user; quotas are not in it
  uint64_t size = uint64_t{1} << 62;
};
// If the path does not exist, the answer is that of the nearest directory above it. If nothing is
// known, the disk counts as local and endless, and the first use of it shows the reason.
Disk DiskAt(std::string path);

// Returns what may go wrong with state in this directory, or "" on a local disk.
std::string DiskWarning(const std::string& directory);

// Returns the directory that new runs use. It is `state`, or UsersFolder
// if that is better: if `state` is empty (no HOME), or not on a known local file system.
std::string LocalState(const std::string& state);

}  // namespace fanmill

#endif  // FANMILL_LIB_JOURNAL_DISK_H_
