// Successes: the last success of each task, and its earlier ones with another command or other
// variables, such as those of other parameters. A success replaces one with the same paths even if
// the bytes are equal, because such a product often only marks an effect elsewhere.
#ifndef FANMILL_PIPELINE_GRAPH_SUCCESSES_H_
#define FANMILL_PIPELINE_GRAPH_SUCCESSES_H_

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <variant>

#include "absl/functional/function_ref.h"
#include "pipeline/file/definition.h"
#include "pipeline/graph/row_log.h"
#include "proto/pipeline.pb.h"

namespace fanmill::pipeline {

namespace rows = ::fanmill::v1::pipeline;

std::string SuccessRow(const rows::Success& success);

class Successes {
 public:
  // A serialised success, or the place of its row. A run rarely reads its own successes, so they
  // stay out of the memory. An empty text stands for a replaced success.
  using Stored = std::variant<std::string, RowLog::Place>;
  struct Entry {
    Stored success;
    uint32_t paths = 0;      // a hash of those of its products; 0: it has none, or no key
    uint32_t command = 0;    // a hash
    uint32_t histories = 0;  // So many rows of history came before it.
    int16_t stage = 0;
    bool is_present = false;
    bool has_run = true;  // An accepted task may have no run time.
  };
  using Visit = absl::FunctionRef<void(const rows::Success&)>;

  // The log outlives it.
  explicit Successes(RowLog& log);

  // Takes a success that the log has already.
  void Take(const rows::Success& success, std::string bytes, int16_t stage);
  void Add(const rows::Success& success, int16_t stage);
  // Takes the key from the task's last success, unless that is of this run. The task then has to
  // run with any setting, until it has succeeded.
  void Void(const std::string& id, uint64_t run);
  // Lets Record::Tidy keep the task's success.
  void NotePresent(const std::string& id);
  void OnHistory() { ++histories_; }
  // Gives each stage the number at its index.
  void Renumber(std::span<const int16_t> stages);

  bool FindById(const std::string& id, rows::Success& success) const;
  // Does the same, but prefers an earlier success with the task's command.
  bool FindFor(const Task& task, rows::Success& success) const;
  bool FindByKey(const std::string& key, rows::Success& success) const;
  // Returns true if no success from before the first call has the id or the command.
  bool IsNew(const Task& task);
  bool IsAfterHistory(const Entry& entry) const { return entry.histories == histories_; }

  const std::unordered_map<std::string, Entry>& last() const { return by_id_; }
  bool Load(const Entry& entry, rows::Success& success) const;
  // It visits the last success first.
  void ForEachOf(const std::string& id, Visit visit) const;
  void ForEachEarlier(Visit visit) const;

 private:
  Entry& Put(const rows::Success& success, Stored stored, int16_t stage);

  RowLog& log_;
  std::unordered_map<std::string, Entry> by_id_;
  std::map<std::pair<std::string, uint32_t>, Entry> earlier_;  // by the id and the paths
  std::unordered_map<size_t, const Entry*> by_key_;            // by a hash of the key
  std::unordered_set<size_t> commands_;                        // their hashes
  uint32_t histories_ = 0;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_SUCCESSES_H_
