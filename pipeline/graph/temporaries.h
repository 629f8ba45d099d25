// Temporaries: the products of stages with `temporary`, in one graph. It finds those that no task
// needs any more, and the deleted ones that have to be made again. It deletes nothing itself.
#ifndef FANMILL_PIPELINE_GRAPH_TEMPORARIES_H_
#define FANMILL_PIPELINE_GRAPH_TEMPORARIES_H_

#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "pipeline/graph/future_readers.h"
#include "pipeline/graph/selection.h"

namespace fanmill::pipeline {

class Temporaries {
 public:
  // The arguments outlive it. The products of the goals stay.
  Temporaries(Graph& graph, const Record& record, const Selection& goals)
      : graph_(graph), record_(record), goals_(goals) {}

  // Call it right after the graph has ended the task, which has run or is reused.
  void OnSuccess(NodeId task, const rows::Success& success);
  // Returns the products that may be deleted now.
  Words TakeUnneeded();

  // Call it for a task that has to run. Returns false if it reads a deleted product.
  bool Require(NodeId task);
  // Does the same for all open tasks of the stages for which Require has returned false.
  void RequireForSiblings();
  // Returns the deleted products that are required, or that a clean run would leave.
  std::set<std::string> Missing();
  // Returns true if the task has a deleted product whose readers may still have to run.
  bool MayRunAgain(NodeId task) const { return awaited_.contains(task); }
  // Returns the number of temporary files in the longest chain that leads to the ready task.
  uint32_t DepthOf(NodeId task) const;

 private:
  struct Product {
    NodeId task = kNoNode;
    uint32_t depth = 0;
    uint32_t inputs = 0;  // that have it, and whose readers have not finished
    bool has_reader = false;
    bool stays = false;
    bool is_awaited = false;  // It counts in `awaited_`.
  };
  // An input with temporary products.
  struct Readers {
    size_t finished = 0;  // the first children of its node
    uint32_t depth = 0;
    std::optional<bool> is_complete;  // None of the products is deleted.
  };

  void KeepTargetsOfLinks(NodeId task, const rows::Success& success);
  void OnInput(NodeId input);
  void CountReaders(NodeId input);
  void Check(const std::string& path);
  bool IsDeleted(const std::string& path) const { return record_.FindFile(path)->is_deleted; }

  Graph& graph_;
  const Record& record_;
  const Selection& goals_;
  FutureReaders future_{graph_};
  std::unordered_map<std::string, Product> products_;
  std::unordered_map<NodeId, Readers> inputs_;
  std::unordered_map<NodeId, uint32_t> awaited_;  // the number of such products of each task
  std::unordered_map<NodeId, Words> held_;        // by each future reader
  Words unchecked_;
  Words unneeded_;
  Words required_;
  std::set<uint32_t> lacking_stages_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_TEMPORARIES_H_
