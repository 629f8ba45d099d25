// Lists the files of a state directory that a backup contains. All others stay out, such as pids,
// logs and the secrets of batches. R238
#ifndef FANMILL_ARCHIVE_BACKUP_CONTENTS_H_
#define FANMILL_ARCHIVE_BACKUP_CONTENTS_H_

#include <array>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "archive/verify/backup_index.h"

namespace fanmill::backup {

struct Journal {
  const char* role;
  const char* kind;

  std::string FolderIn(const std::string& state) const { return state + "/" + role; }
  std::string FileIn(const std::string& state) const {
    return FolderIn(state) + "/" + kind + ".db";
  }
  std::string SegmentsIn(const std::string& state) const { return FileIn(state) + "-large"; }
};

inline constexpr Journal kBook = {"controller", "book"};
inline constexpr Journal kManifest = {"ventilator", "manifest"};
inline constexpr Journal kLedger = {"sink", "ledger"};
// The order is that of verify::Files::all.
inline constexpr std::array<Journal, 3> kJournals = {kBook, kManifest, kLedger};

// A backup has each of these files that the state has.
inline constexpr const char* kSmallFiles[] = {
    "controller/identity", "ventilator/identity", "sink/identity",
    // These files decide how the cluster is reached.
    "address", "cluster.key", "kept.key", "door", "people", "fleet.ticket",
    // `fanmill up` remembers its hosts and options in these.
    "id", "settings", "hosts", "reached_hosts", "ssh", "ssh_directory", "remote-env.path", "slurm",
    "slurm.script", "scheduler", "scheduler.script"};

// Returns true for the relative name of a small file, a journal or a segment.
bool IsContent(const std::string& name);

// Returns true if the path leads to the folder or below it. Neither needs to exist.
bool IsInside(const std::string& path, const std::string& folder);

// Makes these files of the folder durable, with the folders that lead to them.
absl::Status SyncContents(const std::string& folder, const std::vector<verify::BackupFile>& files);

}  // namespace fanmill::backup

#endif  // FANMILL_ARCHIVE_BACKUP_CONTENTS_H_
