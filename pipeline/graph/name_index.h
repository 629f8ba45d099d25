// NameIndex: a suffix array over the names in one folder. With it, a glob such as *_{sample}_* does
// not have to look at every name for every task.
#ifndef FANMILL_PIPELINE_GRAPH_NAME_INDEX_H_
#define FANMILL_PIPELINE_GRAPH_NAME_INDEX_H_

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace fanmill::pipeline {

class NameIndex {
 public:
  explicit NameIndex(const std::vector<std::string_view>& names);

  // Returns the names that have the rarest literal piece of the glob. They include all its matches.
  std::set<std::string_view> Candidates(std::string_view glob) const;
  size_t size() const { return size_; }

 private:
  size_t size_;
  std::string text_;  // It has "/NAME/" for each name, between NUL bytes.
  std::vector<uint32_t> suffixes_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_NAME_INDEX_H_
