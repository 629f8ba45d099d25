// FileTree: the pipeline's folder as a stage sees it: the sources, and the products of the stages
// above, also those that do not exist yet. It hides leftovers and logs, and reads each folder at
// most once.
#ifndef FANMILL_PIPELINE_GRAPH_FILE_TREE_H_
#define FANMILL_PIPELINE_GRAPH_FILE_TREE_H_

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "pipeline/graph/globs.h"
#include "pipeline/graph/linked_folders.h"
#include "pipeline/graph/name_index.h"
#include "pipeline/graph/record.h"

namespace fanmill::pipeline {

using NodeId = uint32_t;
inline constexpr NodeId kNoNode = UINT32_MAX;

// Maps the paths under which a task reads temporary products to those under which they were
// returned.
using TemporaryNames = std::map<std::string, std::string>;

class FileTree {
  struct Entry;

 public:
  struct Query {
    enum class Wants : uint8_t { kContents, kFiles, kFolders };  // The last two are for `each`.

    std::string pattern;
    std::span<const PathPattern> excluded;
    std::span<const PathPattern> ignored;  // by .fanmillignore
    uint32_t stage;                        // It sees the products of the stages below this number.
    Wants wants = Wants::kContents;
    bool is_in_place = false;  // The task runs in the folder, where it sees all files.
    bool allows_empty = false;
    std::function<bool(const std::string& path)> is_named;  // A task sends or watches it by name.
  };

  // The files that a pattern matches, but does not take. Each has the stage whose `return` it fits,
  // or kRecorded if the record has it as a product or a log.
  using Omitted = std::map<std::string, int>;
  static constexpr int kRecorded = -1;

  struct Found {
    Words paths;  // sorted; among contents, the path of a folder ends in a slash
    std::vector<NodeId> producers;
    std::vector<NodeId> deciding;  // These tasks may add paths, because they may return a folder.
    std::vector<Entry*> sources;
    Words behind_links;  // the pattern, as it continues behind each source that is a link
    Omitted omitted;
    Words hidden;  // A stage that is not above has returned these, but the user may have replaced
                   // them.
    TemporaryNames temporaries;
    Words unknown_objects;  // the remote sources that no task names, and no run has read
    std::string orphan;     // a source that may be an old product
    std::string error;
    NodeId later_producer = kNoNode;  // It returns the path in `error`.
  };

  // The arguments outlive it.
  FileTree(const Definition& pipeline, const Record& record);

  Found Find(const Query& query);
  // Call it when no task can change the answer any more.
  void Accept(const Found& found);
  const Omitted& omitted() const { return omitted_; }  // by the accepted queries
  LinkedFolders& folders() { return folders_; }
  const std::string& orphan() const { return orphan_; }  // of the accepted queries; "": none

  // These three return the task that has the path already, kNoNode if it is an input, and otherwise
  // nothing.
  std::optional<NodeId> Promise(NodeId task, uint32_t stage, const std::string& path);
  std::optional<NodeId> Add(NodeId task, uint32_t stage, const FileAt& product);
  std::optional<NodeId> PromiseLog(NodeId task, const std::string& path);
  // `name` is the path under which its task has returned it.
  void MarkTemporary(const std::string& path, const std::string& name) {
    temporaries_[&At(path)] = name;
  }

  // Returns true if a query would have looked into the temporary file, were it a folder.
  bool WasEntered(const std::string& name) const { return entered_.contains(name); }

  // Returns the task that has the path as its product or log, kNoNode if it is an input, and
  // otherwise nothing.
  std::optional<NodeId> OwnerOf(const std::string& path);

  // Returns true if the path belongs to the software of a stage, which is an input of all stages.
  bool IsSoftware(const std::string& path) const;

  const std::vector<StageGlob>& ReturnsOf(uint32_t stage) const { return returns_[stage]; }

 private:
  enum class Type : uint8_t { kUnknown, kMissing, kFile, kFolder, kLink, kOther };

  struct Entry {
    std::map<std::string, Entry, std::less<>> children;
    NodeId task = kNoNode;  // that returns it
    uint16_t stage = 0;     // of that task
    Type type = Type::kUnknown;
    bool is_promised : 1 = false;  // The task has not ended, so `type` is that of the old file.
    bool is_listed : 1 = false;
    bool is_empty : 1 = false;  // on the disk
    bool is_source : 1 = false;
    bool is_link : 1 = false;       // on the disk; `type` is that of its target
    bool has_products : 1 = false;  // at this path or below it
  };

  using Child = std::pair<const std::string, Entry>;
  // The globs in a large folder.
  struct Search {
    size_t misses = 0;
    std::optional<NameIndex> index;
  };
  class Walk;

  // These two complete the entry from the disk or the store.
  absl::Status ReadType(const std::string& path, Entry& entry) const;
  absl::Status ReadNames(const std::string& path, Entry& folder) const;
  // Returns the children that the pattern takes at this position, and the position behind each.
  std::vector<std::pair<Child*, size_t>> Matches(Entry& folder, const PathPattern& pattern,
                                                 size_t at);
  Entry& At(const std::string& path, bool is_product = false);
  void AddIfTemporary(const Entry& entry, const std::string& path, Found& found) const;

  const Definition& pipeline_;
  const Record& record_;
  std::vector<std::vector<StageGlob>> returns_;
  std::array<size_t, kStagesMax> depths_ = {};  // of each stage's deepest product; 0: it has none
  LinkedFolders folders_{pipeline_.folder, record_};
  Entry root_;
  Entry outside_[2];                           // for paths with "..", and for absolute ones
  std::map<const Entry*, std::string> links_;  // the paths behind the products that are links
  std::unordered_map<std::string, Entry*> products_;  // those whose path is also their pattern
  std::map<const Entry*, Search> searches_;
  std::set<std::string> software_;
  std::unordered_map<const Entry*, std::string> temporaries_;
  std::unordered_map<std::string, NodeId> logs_;
  std::map<std::string, std::set<uint32_t>> named_;  // the stages that read each path by its name
  std::set<std::string> entered_;
  Omitted omitted_;
  std::string orphan_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_FILE_TREE_H_
