// SharedRecord: the successes in one remote folder. A writer merges all records that it has read
// into one new object, and then deletes them. So copies need no lock, and few objects remain.
#ifndef FANMILL_PIPELINE_GRAPH_SHARED_RECORD_H_
#define FANMILL_PIPELINE_GRAPH_SHARED_RECORD_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "lib/remote/object_store.h"
#include "pipeline/file/definition.h"
#include "pipeline/graph/shared_format.h"

namespace fanmill::pipeline {

class SharedRecord {
 public:
  using Success = rows::SharedSuccess;

  explicit SharedRecord(RemoteFolder folder) : folder_(std::move(folder)) {}

  // Reads the objects that it has not seen yet. An unusable one only adds a notice.
  absl::Status Read(const ObjectStore& store, Words& notices);
  bool empty() const { return by_place_.empty(); }
  // It finds only the successes that Read has seen.
  std::vector<Success> Find(const std::string& key) const;
  std::optional<Success> FindAt(uint64_t place) const;
  void ForEach(absl::FunctionRef<void(const Success&)> visit) const;

  // Adds a success whose products are intact, unless a later one has the same bytes.
  void Put(const Success& success);
  // Stores the successes if any is new, or if many objects have them. It leaves out the dead ones.
  absl::Status Write(const ObjectStore& store, absl::FunctionRef<bool(const Success&)> is_dead);

 private:
  using Row = std::pair<int64_t, std::string>;  // the end of a success, and its bytes

  // Returns false if an object has gone since the listing.
  absl::StatusOr<bool> ReadListed(const ObjectStore& store, std::vector<ObjectFacts> objects,
                                  Words& notices);
  absl::Status Merge(const std::string& local);
  absl::Status SaveTo(const std::string& local,
                      absl::FunctionRef<bool(const Success&)> is_dead) const;
  std::string PathOf(const std::string& name) const;

  const RemoteFolder folder_;
  std::set<std::string> seen_;  // the names of the objects
  Words outdated_;              // Write deletes these, which are merged or damaged.
  std::unordered_map<uint64_t, Row> by_place_;
  std::unordered_multimap<size_t, uint64_t> places_;  // by a hash of the key
  bool has_news_ = false;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_SHARED_RECORD_H_
