// Driver: runs a pipeline. It reuses or sends each task when its inputs exist, and records its
// success. One thread decides, and the others post steps to it. Like its threads, it lasts until
// the process ends.
#ifndef FANMILL_PIPELINE_DRIVER_DRIVER_H_
#define FANMILL_PIPELINE_DRIVER_DRIVER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "absl/status/status.h"
#include "lib/os/mailbox.h"
#include "pipeline/costs/costs.h"
#include "pipeline/driver/backlog.h"
#include "pipeline/driver/batches.h"
#include "pipeline/driver/deletion.h"
#include "pipeline/driver/estimate_sender.h"
#include "pipeline/driver/run_folder.h"
#include "pipeline/driver/stage_advice.h"
#include "pipeline/graph/project.h"

namespace fanmill::pipeline {

// Adds the notices and the leftovers to the last summary of a run.
// Returns false if an input lacks a local file that may be the user's, which fails the run.
bool AddNotices(Project& project, rows::Summary& summary);

class Driver {
 public:
  // `head` has the fields of the summary that never change. The references outlive it.
  // REQUIRES: the record's log is open.
  Driver(Project& project, Site& site, const RunFolder& folder, const rows::Order& order,
         rows::Summary head);
  ~Driver() = delete;

  // Call it before Run.
  void Adopt(rows::BatchRow row);
  // Returns the last summary, which the caller writes.
  rows::Summary Run();
  // Does one pass of Run: it waits at most `wait` for news from other threads, and acts on them.
  // Returns the last summary if the run is over.
  std::optional<rows::Summary> Advance(Duration wait);
  ProductBook& book() { return book_; }
  const absl::Status& why_stopped() const { return why_stopped_; }

  // Sends no more tasks, and lets Run return. The first reason counts. Thread-safe.
  void Stop(const absl::Status& why);

 private:
  using Step = std::function<void()>;

  bool Turn();
  bool CheckStores();
  void Decide(NodeId id);
  void AwaitHash(NodeId id, const std::string& path);
  void UpdateCosts();
  void NoteFirstForecast();
  void EndSurvey();
  bool BeginRound();
  void CheckHalt();
  void Halt(pb::Halted why);
  void Send(const Backlog::Entry& entry);
  void Resume(NodeId id, const Digest& key, Flight& adopted);
  void NoteSent(const Flight& flight);
  SentEditables EditablesOf(NodeId id);
  void OnOutcome(const LiveBatch* batch, const std::shared_ptr<Flight>& flight);
  void Conclude(NodeId id, const std::shared_ptr<Flight>& flight);
  void Succeed(const Flight& flight);
  void CheckSoftware();
  void OnBatchEnd(const LiveBatch* batch, bool is_over);
  void ReadFiles(Mailbox<std::string>& paths);
  void OnError(const absl::Status& why);
  rows::Summary Summarise();
  rows::Summary Finish();
  Instant Now() const { return site_.Now(); }
  bool MaySend() const {
    return why_stopped_.ok() && !is_cancelled_ && !halted_ && project_.record.folder().fault().ok();
  }

  Project& project_;
  Graph& graph_ = project_.graph;
  Site& site_;
  const RunFolder& folder_;
  rows::Summary head_;
  Mailbox<Step> steps_;
  Mailbox<std::string> large_files_;
  Mailbox<std::string>
      huge_files_;  // These come first by their ranks, but must not delay the others.

  std::recursive_mutex mutex_;  // guards the project and the rest
  ProductBook book_{project_, mutex_};
  BatchContext context_{site_, book_};
  Sweeper sweeper_;
  Batches batches_{context_, graph_};
  std::unordered_map<std::string, std::shared_ptr<Flight>> adopted_;  // until their tasks are ready
  std::map<std::string, std::vector<NodeId>> awaiting_;               // the hash of a large file
  std::unordered_set<NodeId> repeated_;                               // after a lost flight
  Backlog backlog_{graph_, project_.temporaries, site_};
  EstimateSender estimates_{context_, graph_, backlog_, batches_};
  std::unique_ptr<Costs> costs_ = std::make_unique<Costs>(project_);  // of this round
  Instant update_costs_at_{};
  // Before it sends any task, the driver looks for the deleted products that the run requires.
  bool is_surveying_ = project_.record.knows_temporary() || !project_.wishes.accepted.empty();
  std::vector<NodeId> surveyed_;
  Words being_remade_;  // the missing products of the adopted flights
  std::unordered_map<std::string, std::shared_ptr<Flight>> failed_;  // for a later round, by the id
  Words changed_;      // the sources that have changed in an earlier round
  Flights unchecked_;  // successes with software in place
  Instant check_software_at_{};
  std::string editables_notice_;
  StageHints hints_;
  size_t resumed_ = 0;  // adopted tasks that are ready, and have no outcome yet
  size_t failed_batches_ = 0;
  bool has_news_ = true;  // since the last summary
  bool has_sent_ = false;
  bool is_cancelled_ = false;
  std::optional<pb::Halted> halted_;
  absl::Status why_stopped_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_DRIVER_H_
