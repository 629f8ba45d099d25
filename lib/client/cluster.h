// Cluster: a connection to a Fanmill cluster, for programs. All that the `fanmill` command can do
// to a cluster, a program can do through this and the two headers beside it.
//
// Errors are absl::Status with whole sentences for a person: kUnavailable, nobody answered within
// the patience; kNotFound, there is no such batch; kFailedPrecondition, the cluster said no;
// kInvalidArgument, the call or what Options name is wrong; kUnimplemented, the cluster speaks
// another version of the protocol; kCancelled, Options::interrupted said so. Not thread-safe: use
// one Cluster per thread.
#ifndef FANMILL_LIB_CLIENT_CLUSTER_H_
#define FANMILL_LIB_CLIENT_CLUSTER_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/client/options.h"
#include "lib/client/status.h"
#include "lib/core/instant.h"

namespace fanmill::client {

class Connection;

class Cluster {
 public:
  // Resolves the address and makes the socket; whether somebody is there shows at the first call.
  static absl::StatusOr<std::unique_ptr<Cluster>> Connect(const Options& options);
  ~Cluster();

  // Connects to the ventilator and the sink at the same time, instead of at their first use.
  absl::Status ConnectServers();
  // For who stays for long: hears from now on whether the cluster is being shut down.
  absl::Status Listen();
  // Whether it is, or was, as far as was heard since Listen. Then whoever is silent has left, and
  // calls do not wait for it for the whole patience.
  bool ShutdownHeard();
  // Of calls from now on: Options::patience.
  void SetPatience(Duration patience);

  static constexpr uint32_t kAllEnded = UINT32_MAX;
  // Batch 0 stands for all unfinished batches, and at least the newest `ended` of the others.
  absl::StatusOr<pb::CommandReply> Status(uint32_t batch = 0, uint32_t ended = kAllEnded);
  // Like Status(0), but among very many batches it only counts most of those that wait. R174
  absl::StatusOr<pb::CommandReply> BriefStatus(uint32_t ended = 0);
  // Lists the newest batch of the owner. It may list others too. R174
  absl::StatusOr<pb::CommandReply> LastStatus(const std::string& owner);
  absl::StatusOr<BatchStatus> StatusOf(uint32_t batch);
  // Releases a held batch. Repeating it is harmless.
  absl::Status Start(uint32_t batch);

  // Repeat each of the next three calls until its reply is `done`.
  // Asks for the cancel; done once every worker has given its receipt. `members` shows who has
  // confirmed; those who have not when it is done are silent or dead, and their tasks may still
  // run.
  absl::StatusOr<pb::CommandReply> Cancel(uint32_t batch);
  // Asks for the shutdown (drain, or kill when `now`); done once all have left, or are gone.
  // `members` shows who has left or confirmed. `batches` continue when the cluster starts again.
  absl::StatusOr<pb::CommandReply> Shutdown(bool now);
  // Asks these workers to leave, after their running tasks or (`now`) at once; done once none of
  // them is live. `members` shows them; `batches` have waiting tasks that no other ready worker can
  // run. kFailedPrecondition: the controller is older than this call.
  absl::StatusOr<pb::CommandReply> Drain(const Members& workers, bool now);

  // Drops the results of a batch that has ended; returns the bytes that are free now, 0 when they
  // were dropped before. kNotFound: the sink knows no such batch. kFailedPrecondition: it has not
  // ended.
  absl::StatusOr<uint64_t> Prune(uint32_t batch);
  // `command` may have the further fields of REPORT. R275
  absl::StatusOr<pb::BatchReport> ReportOf(uint32_t batch, pb::Command command = {});

  Connection& connection() { return *connection_; }

 private:
  explicit Cluster(std::unique_ptr<Connection> connection);
  absl::Status RepeatSeal(uint32_t batch, v1::WaitKind wait);
  std::unique_ptr<Connection> connection_;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_CLUSTER_H_
