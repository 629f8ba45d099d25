// BatchFollower: reads the results of a batch through outages of the sink, finds out why none
// arrive, and decides when the batch has ended. It prints nothing.
#ifndef FANMILL_LIB_CLIENT_BATCH_FOLLOWER_H_
#define FANMILL_LIB_CLIENT_BATCH_FOLLOWER_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "lib/client/await.h"
#include "lib/client/cluster.h"
#include "lib/client/outage.h"
#include "lib/client/result_reader.h"
#include "lib/core/range_set.h"

namespace fanmill::client {

struct FollowOptions {
  bool is_new = false;       // the batch was just opened: waits even for a sink that never replied
  bool only_failed = false;  // see ResultReader::OnlyFailed
  ReadPlace from = {};
  // See ResultReader::OnlyTasks. The end comes when these tasks have ended, and counts only them.
  std::optional<RangeSet> only_tasks = std::nullopt;
};

class BatchFollower {
 public:
  // REQUIRES: the cluster outlives the follower, and Cluster::Listen has succeeded.
  BatchFollower(Cluster& cluster, uint32_t batch, WaitObserver observer, FollowOptions options);

  // Waits up to `timeout` for the next result, or about a second for a silent sink. Shortens the
  // patience of the cluster. kUnavailable: the sink has never replied. kFailedPrecondition: the
  // cluster was shut down.
  absl::StatusOr<std::optional<Result>> Next(Duration timeout);
  // Returns the end of the batch if no more results will arrive. Call it each time that Next has
  // returned nothing. kNotFound: there is no such batch. kDataLoss: its results are gone,
  // or one came twice.
  absl::StatusOr<std::optional<BatchEnd>> CheckEnd();

  // After Next has returned nothing: true if the sink has no more now, false if it is silent.
  bool caught_up() const { return !absl::IsUnavailable(reply_); }
  // The number of ended tasks whose results are damaged. It is 0 until the end.
  uint64_t missing() const;
  // Returns the positions of those tasks.
  absl::StatusOr<RangeSet> ReadMissing();
  ResultReader& reader() { return reader_; }

 private:
  absl::Status OnSilence();
  void OnResult(const Result& result);
  void BeginRun(uint64_t task);
  absl::Status OnUnknownToSink();
  std::optional<BatchEnd> OnStill();
  void AskController();
  void SkipSucceeded();
  BatchEnd EndOfChosen(bool cancelled) const;

  Cluster& cluster_;
  const uint32_t batch_;
  const WaitObserver observer_;
  const FollowOptions options_;
  ResultReader reader_;
  Outage outage_;
  bool expects_sink_;   // its silence is an outage, not an error
  absl::Status reply_;  // of the last read
  Instant moved_;       // the time of the last result, or of the start
  Duration ask_after_ = kStillAfter;
  std::optional<BatchStatus> last_;  // from the controller
  // The controller reported an end since the last result. The sink gets one more read.
  std::optional<BatchEnd> reported_end_;
  bool seemed_lost_ = false;  // likewise, for a batch that the sink does not know
  std::optional<BatchEnd> end_;
  std::optional<RangeSet> unread_ = options_.only_tasks;
  uint64_t failed_ = 0;                // results
  RangeSet intact_;                    // tasks whose results have no damage
  std::pair<uint64_t, uint64_t> run_;  // the latest of them, which the set still lacks
  bool has_repeated_ = false;          // A task had two results.
  std::optional<uint64_t> torn_;       // the last task with a damaged part of its output
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_BATCH_FOLLOWER_H_
