// FailedAttempts: the attempts of a batch that failed, and where their output stands in the
// ledger. The entries of a task are deleted when it ends, because its FINAL_FAILED row points to
// the attempt. The attempt stays only if that row lacks the pointer, as rows of older versions do.
#ifndef FANMILL_SINK_FAILED_ATTEMPTS_H_
#define FANMILL_SINK_FAILED_ATTEMPTS_H_

#include <compare>
#include <cstdint>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "proto/records.pb.h"
#include "sink/result_columns.h"

namespace fanmill {

namespace pb = ::fanmill::v1;

struct FailedAttempt {
  pb::Status status = pb::FAILED;
  int32_t code = 0;
  uint32_t worker = 0;
  uint32_t host_error = 0;  // as in ResultChunk
  uint64_t run_us = 0;
  uint64_t chunk = 0;
  uint64_t sequence = 0;  // of the ledger row with its results
  uint32_t index = 0;     // in that row
  uint32_t group = 0;     // of failures in the batch's details. R142
  uint64_t serial = 0;    // in the details; 0: an older sink has received it
  uint64_t cost_us = 0;   // declared
  TaskUsage usage = {};
  pb::Note note = pb::NO_NOTE;
};

class FailedAttempts {
 public:
  struct Key {
    uint64_t task;
    uint64_t epoch;
    uint32_t attempt;
    friend auto operator<=>(const Key&, const Key&) = default;
  };

  bool empty() const { return attempts_.empty(); }
  // The first record of an attempt stands; a duplicate changes nothing and returns false.
  bool Add(const Key& key, const FailedAttempt& attempt) {
    return attempts_.emplace(key, attempt).second;
  }
  // Null when that attempt is not known.
  const FailedAttempt* Find(const Key& key) const;
  void Erase(uint64_t begin, uint64_t end);  // all attempts of tasks [begin, end)
  void KeepOnly(const Key& key);             // of key.task, every attempt but this one goes

  // For a checkpoint, entry by entry.
  void Save(absl::FunctionRef<void(const pb::KeptAttempt&)> take) const;
  void Load(const pb::KeptAttempt& kept);

  // Attempts of tasks [begin, end), in order, until the visitor returns false.
  template <class Visit>  // bool(const Key&, const FailedAttempt&)
  void ForEach(uint64_t begin, uint64_t end, Visit&& visit) const {
    for (auto at = attempts_.lower_bound(Key{begin, 0, 0});
         at != attempts_.end() && at->first.task < end; ++at) {
      if (!visit(at->first, at->second)) return;
    }
  }

 private:
  absl::btree_map<Key, FailedAttempt> attempts_;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_FAILED_ATTEMPTS_H_
