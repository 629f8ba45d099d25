// FileSupply: where the files of a worker's tasks come from, and where the returned ones go. A
// worker of a cluster uses the store, and that of `fanmill run` the user's own folder.
#ifndef FANMILL_WORKER_FILES_FILE_SUPPLY_H_
#define FANMILL_WORKER_FILES_FILE_SUPPLY_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/core/local.h"
#include "lib/files/content.h"
#include "lib/files/paths.h"
#include "lib/os/stamp.h"
#include "lib/transfer/watch.h"
#include "worker/files/file_set.h"
#include "worker/files/returned.h"
#include "worker/files/work_folder.h"

namespace fanmill {

// A fetch counts with at least this for each file, which limits its threads and descriptors.
inline constexpr uint64_t kFetchWeightMin = 64 << 10;

// A file for a task, and the place on this host that has its bytes.
struct Source {
  // kOriginal has to have the entry's bytes. A task gets a kLive file as it is at the task's start.
  enum class Kind { kInEntry, kCached, kOriginal, kLive };

  // Links to an entry come and go, so only an original has to keep its whole stamp.
  bool IsUnchanged(const Stamp& now) const {
    return kind == Kind::kOriginal ? now == stamp : now.HasDataOf(stamp);
  }

  pb::FileEntry entry;
  Kind kind = Kind::kInEntry;
  std::string path = {};
  Stamp stamp = {};            // of `path`, when it had the right bytes
  bool may_be_linked = false;  // No task writes to it, so it needs no copy. R184
  bool may_be_moved = false;   // Nothing else needs it.
};

// The cache keeps the files of `sources` as long as this exists.
struct Furnishing {
  explicit Furnishing(WorkRoot& root) : pins(root) {}

  WorkFolder pins;
  std::vector<Source> sources;
  google::protobuf::RepeatedPtrField<pb::FileEntry> folders;
};

// Returns the folders that have the bytes of these files. An element may be null.
inline std::vector<std::string> FoldersOfSources(std::initializer_list<const Furnishing*> all) {
  std::vector<std::string> folders;
  for (const Furnishing* files : all) {
    for (size_t i = 0; files != nullptr && i < files->sources.size(); ++i) {
      const Source& source = files->sources[i];
      if (source.kind == Source::Kind::kCached &&
          std::ranges::count(folders, FolderOf(source.path)) == 0)
        folders.emplace_back(FolderOf(source.path));
    }
  }
  return folders;
}

struct TaskFiles {
  std::shared_ptr<const Furnishing> own = {};        // null: none
  std::shared_ptr<const FileDescriptor> block = {};  // all its bytes are the stdin; null: none
  std::optional<std::string> value = {};             // replaces the payload
};

// The batch for which a thread works.
struct Errand {
  // The time of a smaller transfer may show only the latency and the sink's disk.
  static constexpr uint64_t kTimedBytesMin = 64 << 10;

  void AddLinkTime(uint64_t moved, Duration took) const {
    if (moved >= kTimedBytesMin) {
      bytes.set_link_us(bytes.link_us() + took.count());
    } else {
      bytes.set_small_us(bytes.small_us() + took.count());
    }
  }

  uint32_t batch;
  const pb::Spec& spec;
  const TransferWatch& watch;
  pb::FileBytes& bytes;  // counts where the files came from
};

// Any number of threads call it, and each call may take long. An error is the task's own if it is
// kInvalidArgument or kDataLoss, and otherwise the host's.
class FileSupply {
 public:
  virtual ~FileSupply() = default;

  virtual absl::StatusOr<std::shared_ptr<const Furnishing>> CommonFiles(const Errand& errand) = 0;
  virtual absl::StatusOr<TaskFiles> FilesOf(const Errand& errand, const TaskToRun& task) = 0;
  // Returns the task's own files, or null.
  virtual std::shared_ptr<const Furnishing> FetchAhead(const Errand& errand,
                                                       const std::string& attachment) {
    return nullptr;
  }
  // Returns the bytes that FetchAhead would move. It may fetch the list of files for that.
  virtual uint64_t WeighInputs(const Errand& errand, const std::string& attachment) { return 0; }
  // Returns the shortest round trip to the store, or 0 if it is unknown.
  virtual Duration RoundTrip() const { return Duration{0}; }
  bool IsFar() const { return RoundTrip() >= Millis(5); }
  // An empty list lets the tasks use their software in place. R209
  virtual absl::StatusOr<pb::FileList> ListSoftware(const Errand& errand) { return pb::FileList(); }
  // `files` is a part of that list.
  virtual absl::StatusOr<std::shared_ptr<const Furnishing>> FetchSoftware(
      const Errand& errand, const pb::FileList& files) {
    return absl::InternalError("the software has no files");
  }
  // Counts the cache again, and applies its limit. Returns false if the supply has no cache.
  virtual bool TrimCache() { return false; }
  // So many calls of Return for each slot may always be unfinished. R183
  virtual uint32_t UploadsPerSlot() const { return 2; }
  // Frees as much of the cache's disk as it can.
  virtual void MakeRoom() {}
  // The task will not run again.
  virtual void OnSuccess(const TaskToRun& task) {}
  // Returns when the files are safe, with the attachment for the result.
  virtual absl::StatusOr<std::string> Return(const Errand& errand, Returned& returned) = 0;

  // Returns the newest checkpoint of the attempt's lineage, or null. Its links are among its
  // folders. With `takes_over`, it belongs to the attempt's batch from then on. R294
  virtual absl::StatusOr<std::shared_ptr<const Furnishing>> LoadCheckpoint(
      const Errand& errand, const pb::Snapshot& attempt, bool takes_over) = 0;
  // kAlreadyExists: a later attempt has saved one.
  virtual absl::Status SaveCheckpoint(const Errand& errand, pb::Snapshot snapshot,
                                      const FileSet& files) = 0;
  // `last` is the attempt's last checkpoint, or null after a success.
  virtual void OnCheckpointsEnd(const pb::Spec& spec, const std::string& lineage,
                                const FileSet* last) = 0;
  // The parcel has the output. `returned` has the files of a failure, or is null. R292
  virtual absl::Status SaveStopped(const Errand& errand, pb::Snapshot snapshot, Parcel parcel,
                                   Returned* returned) = 0;
  // Returns false if no command could read a snapshot of an output.
  virtual bool HasStore() const { return false; }
  // Saves a snapshot without files.
  virtual absl::Status SaveReport(uint32_t batch, const pb::Snapshot& snapshot,
                                  const Parcel& parcel, const TransferWatch& watch) {
    return absl::OkStatus();
  }

  // It gets the reason for a long wait.
  std::function<void(const std::string&)> on_notice = [](const std::string&) {};
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_FILE_SUPPLY_H_
