// Prefetcher: gets the lists, values and files of many tasks in the same few round trips, and hands
// them out in order. Its memory does not depend on the size of the files. Errors are those of a
// Downloader.
#ifndef FANMILL_LIB_TRANSFER_PREFETCHER_H_
#define FANMILL_LIB_TRANSFER_PREFETCHER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "lib/transfer/download.h"

namespace fanmill {

// A reader keeps at most so many results, to add their attachments early.
inline constexpr size_t kResultsAheadMax = 4096;

class Prefetcher {
 public:
  // Returns true if the caller expects to read the file.
  using WantsFile = std::function<bool(const pb::FileEntry&)>;
  static bool AllFiles(const pb::FileEntry&) { return true; }
  static bool NoFiles(const pb::FileEntry&) { return false; }

  Prefetcher(Downloader store, WantsFile wants) : store_(store), wants_(std::move(wants)) {}

  // Queues the `value` and the `files` of a task. REQUIRES: they are valid, as for ParseAttachment.
  void Add(pb::Attachment attachment) { tasks_.push_back({std::move(attachment)}); }

  // The other methods concern the oldest task. REQUIRES: there is one.
  absl::StatusOr<pb::FileList> List();
  // Read the value first, and then any files in the order of the list. A read out of this order
  // costs its own round trips.
  absl::StatusOr<std::string> Value(std::string_view label);
  absl::Status Read(const pb::FileEntry& file, WriteBytes write);
  // Returns true if those reads would not wait for the sink.
  bool HasArrived();
  void Pop();

 private:
  struct Task {
    pb::Attachment attachment;
    std::optional<absl::StatusOr<pb::FileList>> list = {};
    std::optional<size_t> files_end = {};  // in the plan
  };
  // The pieces of the oldest tasks. A value is a file without a path.
  struct Plan {
    explicit Plan(const Downloader& store) : stream(store, pieces) {}

    std::deque<pb::FileEntry> files;
    PieceList pieces;
    PieceStream stream;
    size_t next = 0;  // of the files
  };

  absl::Status FetchLists();
  absl::Status MakePlan();

  const Downloader store_;
  const WantsFile wants_;
  std::deque<Task> tasks_;
  std::unique_ptr<Plan> plan_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_PREFETCHER_H_
