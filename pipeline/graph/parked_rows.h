// ParkedRows: the rows of a record that describe a remote folder under another URL. They say
// nothing about the present objects, so the record only keeps them for a return to that URL.
#ifndef FANMILL_PIPELINE_GRAPH_PARKED_ROWS_H_
#define FANMILL_PIPELINE_GRAPH_PARKED_ROWS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "absl/functional/function_ref.h"
#include "lib/files/remote.h"
#include "proto/pipeline.pb.h"

namespace fanmill::pipeline {

namespace rows = ::fanmill::v1::pipeline;

// Returns the short form by which a row names the folder's URL, or 0 for null.
uint64_t MarkOfUrl(const RemoteFolder* folder);

class ParkedRows {
 public:
  // It may wait until the remote folders are known, so only a row about one calls it.
  using Remotes = std::function<const pb::Remotes&()>;

  // These two return false if the row is about the present folders.
  bool Park(const rows::File& file, const Remotes& remotes);
  bool Park(const rows::Success& success, const Remotes& remotes);
  void OnHistory() { history_end_ = count_; }

  // Passes the successes behind the last row of history.
  void ForEachRecent(absl::FunctionRef<void(const rows::Success&)> visit) const;
  // Passes the rows of the URLs that were used last.
  void List(absl::FunctionRef<void(std::string_view)> take) const;

 private:
  struct Row {
    uint64_t url;
    std::string bytes;
  };

  void Put(const std::string& name, uint64_t url, const rows::RecordRow& row);

  // Each row has its number, and the files come first.
  std::map<std::pair<bool, uint64_t>, Row> rows_;
  std::unordered_map<std::string, uint64_t> numbers_;  // by the names of the rows
  std::map<uint64_t, uint64_t> last_uses_;             // of each URL
  std::unordered_set<std::string> old_paths_;          // whose last row without a URL was parked
  uint64_t count_ = 0;
  uint64_t history_end_ = 0;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_PARKED_ROWS_H_
