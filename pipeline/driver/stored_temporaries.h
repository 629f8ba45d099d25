// StoredTemporaries: decides when the sink may delete the temporary products of this driver. A hold
// covers all files of a task, so it goes only if few of its bytes may be needed again. The folder
// has each file that a task still needs, so an early deletion costs only an upload. Thread-safe.
#ifndef FANMILL_PIPELINE_DRIVER_STORED_TEMPORARIES_H_
#define FANMILL_PIPELINE_DRIVER_STORED_TEMPORARIES_H_

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "lib/client/store.h"
#include "pipeline/driver/flight.h"

namespace fanmill::pipeline {

class StoredTemporaries {
 public:
  void OnMade(client::Store::Returned returned, const pb::FileList& list) {
    const auto maker = std::make_shared<Maker>(Maker{std::move(returned), BytesOf(list) * 7 / 8});
    const std::lock_guard lock(mutex_);
    for (const pb::FileEntry& file : list.files()) makers_[file.path()] = maker;
  }

  // Notes that these inputs have been used, and adds each task to `spent` whose products have now
  // been read. Returns true if temporary files are at least half of the inputs and `other_bytes`.
  bool OnRead(const FileSets& inputs, uint64_t other_bytes,
              std::vector<client::Store::Returned>& spent) {
    const std::lock_guard lock(mutex_);
    uint64_t temporary_bytes = 0;
    for (const auto& files : inputs) {
      for (const FileAt& file : *files) {
        const uint64_t bytes = file.version.stamp.size;
        const auto entry = makers_.find(file.path);
        (entry == makers_.end() ? other_bytes : temporary_bytes) += bytes;
        const auto maker = entry == makers_.end() ? nullptr : std::exchange(entry->second, nullptr);
        if (maker == nullptr || maker->is_spent()) continue;
        maker->read_bytes += bytes;
        if (maker->is_spent()) spent.push_back(maker->returned);
      }
    }
    return temporary_bytes > 0 && temporary_bytes >= other_bytes;
  }

 private:
  struct Maker {
    bool is_spent() const { return read_bytes > awaited_bytes; }

    client::Store::Returned returned;
    uint64_t awaited_bytes;  // A log or an index may have no reader.
    uint64_t read_bytes = 0;
  };

  std::mutex mutex_;
  std::unordered_map<std::string, std::shared_ptr<Maker>> makers_;  // by path; null: it was read
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_STORED_TEMPORARIES_H_
