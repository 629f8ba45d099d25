// Writes and unpacks the archives of software: GNU tar with zstd, without owners and times. R209
#ifndef FANMILL_LIB_SOFTWARE_ARCHIVE_H_
#define FANMILL_LIB_SOFTWARE_ARCHIVE_H_

#include <span>
#include <string>
#include <vector>

#include "lib/software/members.h"
#include "lib/software/relocation.h"

namespace fanmill {

// kInvalidArgument: a source is unreadable or has changed. kUnavailable has only the cause of a
// failed write.
absl::Status WriteArchive(std::span<const TarMember> members, int to, const TransferWatch& watch);

absl::Status ChangedWhilePacking(const std::string& path);

// Creates the folder with the members of all archives. All files have the same time.
// The links come last, so no write can pass through one. kDataLoss: an archive is invalid.
// kResourceExhausted: the disk is full. After an error, the caller deletes the folder.
absl::Status Unpack(const std::vector<std::string>& archives, const std::string& folder,
                    const Relocation& relocation, const TransferWatch& watch);

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_ARCHIVE_H_
