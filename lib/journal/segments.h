// Segments: bytes too large for a database, in append-only files beside it: DIRECTORY/000001, ...
// Whoever owns them keeps in a transaction where each lies; a file ends where the last committed
// bytes end, and goes when nothing in it is wanted any more. Not thread-safe.
//
//   Append, Append, ... --Sync--> the owner commits --> Settle: what was dropped makes room
//                             +-> or takes it back --> Rollback: the bytes are cut off again
#ifndef FANMILL_LIB_JOURNAL_SEGMENTS_H_
#define FANMILL_LIB_JOURNAL_SEGMENTS_H_

#include <cstdint>
#include <future>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/journal/file_loss.h"
#include "lib/os/file.h"

namespace fanmill {

// A file that reached this takes no more; one piece may be larger.
inline constexpr uint64_t kSegmentBytesMax = uint64_t{64} << 20;
// The newest so many stay in the system's cache, and whoever reads along reads no disk; of the
// others what was synced leaves it. Only these stay open, so a large journal needs few descriptors.
inline constexpr uint64_t kCachedSegments = 4;

struct SegmentSpan {
  uint64_t segment = 0;  // from 1
  uint64_t offset = 0;
  uint64_t size = 0;
};

// While the returned file is open, the journals in this folder keep the bytes of deleted rows, if
// the disk has more than kHoldFreeBytesMin free. Earlier versions ignore the hold. R238
FileDescriptor HoldSegments(const std::string& folder);
inline constexpr uint64_t kHoldFreeBytesMin = uint64_t{1} << 30;

class Segments {
 public:
  explicit Segments(std::string directory) : directory_(std::move(directory)) {}

  // What lives in them, as the owner's transactions have it; once, before anything else. Files that
  // nobody knows, and bytes behind the last known ones, are what a crash left: they go.
  // REQUIRES: the spans are in the order in which they were appended.
  absl::Status Recover(const std::vector<SegmentSpan>& spans);

  // kResourceExhausted: the disk is full. kUnavailable: it fails. Nothing was appended.
  absl::StatusOr<SegmentSpan> Append(std::string_view bytes);
  // Lets the disk write while further bytes are appended, so that Sync has less to wait for.
  void BeginSync(const SegmentSpan& span) const;
  // All that was appended survives a crash of the machine. Not to be tried again after an error:
  // what was written may be gone.
  absl::Status Sync();
  // kDataLoss: the file is not there, or too short.
  absl::StatusOr<std::string> Read(const SegmentSpan& span) const;
  void Drop(const SegmentSpan& span) { dropped_.push_back(span); }
  // Overwrites the bytes at once, also on a file system without holes. Rollback does not undo it.
  // Returns false during a hold, and the caller tries again later.
  bool Erase(const SegmentSpan& span);

  // Up to so many dropped bytes keep their space until FreeDropped. Their whole file may go before
  // that, which is far cheaper than holes.
  void Settle(uint64_t unfreed_max = 0);
  bool has_unfreed() const { return !unfreed_.empty() || closed_.valid(); }
  void FreeDropped(bool ignores_hold = false);
  void Rollback();

  // Checks up to `count` files, and continues there at the next call. It stays at a lost file.
  FileLoss FindLoss(size_t count);

 private:
  struct Segment {
    FileDescriptor file;  // -1: it is missing, or not among the newest
    uint64_t end = 0;
    uint64_t live = 0;
    bool unsynced = false;
    bool has_overlap = false;  // A damaged span may cover the bytes of another one.
  };
  std::string PathOf(uint64_t segment) const;
  absl::StatusOr<Segment*> Writable();
  void CloseOld();
  // Opens a closed file into `spare`. Returns -1 and sets errno if that fails.
  int FileOf(uint64_t number, FileDescriptor& spare) const;
  absl::Status Adopt(uint64_t segment, uint64_t end);
  absl::Status RemoveUnknown() const;
  absl::Status Failed(const char* what, const std::string& path, int error) const;
  bool IsHeld() const;
  void RemoveEmptied(bool closes_later);
  void PunchOut(const Segment& segment, const SegmentSpan& span) const;

  std::string directory_;
  std::map<uint64_t, Segment> segments_;
  uint64_t newest_ = 0;
  uint64_t checked_ = 0;               // by FindLoss
  std::vector<SegmentSpan> appended_;  // since the last Settle or Rollback
  std::vector<SegmentSpan> dropped_;
  std::vector<SegmentSpan> unfreed_;
  std::future<void> closed_;  // the file that was deleted last
  bool directory_unsynced_ = false;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_JOURNAL_SEGMENTS_H_
