// WriteGroup: lets the files of several tasks share the wait for the disk. It writes them under
// temporary names, syncs them together, and then names them in their order. Not thread-safe.
#ifndef FANMILL_LIB_TRANSFER_WRITE_GROUP_H_
#define FANMILL_LIB_TRANSFER_WRITE_GROUP_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "lib/os/clock.h"
#include "lib/transfer/target_folder.h"

namespace fanmill {

class WriteGroup {
 public:
  // They run at the latest in Settle, and must not use the group.
  struct Hooks {
    // It runs just before the file gets its name, and an error prevents that. It may be null.
    std::function<absl::Status()> before_name = nullptr;
    // It runs once, unless Write has returned an error.
    std::function<void(const absl::Status&)> on_end;
  };

  // The target outlives it. The destructor deletes the files that lack their names.
  explicit WriteGroup(TargetFolder& target) : target_(target) {}

  // These two are those of the target.
  absl::Status WriteFolders(const pb::FileList& list, uint64_t number);
  absl::Status Write(const pb::FileEntry& file, uint64_t number, const TransferWatch& watch,
                     FillFile fill, Hooks hooks);
  // Syncs a file that has its name already.
  void Keep(std::string path, FileDescriptor file, Hooks hooks);
  // Ends all files so far. TargetFolder::Sync then makes their names durable.
  void Settle();
  // Returns true if the tasks so far should not wait for a further one.
  bool IsDue() const;
  TargetFolder& target() { return target_; }

 private:
  struct Waiting {
    int fd() const { return draft != nullptr ? draft->partial->fd() : kept.get(); }

    std::string path;
    Hooks hooks;
    std::unique_ptr<TargetFolder::Draft> draft;
    FileDescriptor kept = FileDescriptor();
    int sync_error = 0;
  };

  void SettleBefore(const std::string& path);
  void Enqueue(Waiting file, uint64_t bytes);
  absl::Status End(const Waiting& file);

  TargetFolder& target_;
  std::vector<Waiting> waiting_;
  uint64_t bytes_ = 0;
  Instant began_ = kNever;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_WRITE_GROUP_H_
