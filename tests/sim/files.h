// Files in the simulator: a client that keeps pieces in the store for one batch, and the checks of
// the store and of the workers' uploads. R178 to R180, R183, R205
#ifndef FANMILL_TESTS_SIM_FILES_H_
#define FANMILL_TESTS_SIM_FILES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "lib/core/node.h"
#include "lib/core/wire.h"
#include "proto/records.pb.h"
#include "tests/sim/checker.h"

namespace fanmill::sim {

class FileChecker {
 public:
  FileChecker(Checker& checker, Coverage& coverage) : checker_(checker), coverage_(coverage) {}

  // An upload is named by the worker's incarnation, the chunk and the task.
  using Upload = std::tuple<uint64_t, uint64_t, uint64_t>;
  void OnUploadBegins(const Upload& upload, uint32_t batch, bool is_success);
  void OnUploaded(const Upload& upload, const Uploaded& uploaded);
  void OnUploadStopped() { coverage_.Count("seen.upload_stopped"); }
  void OnWorkerSends(uint64_t incarnation, const Message& message);
  void OnSinkWrites(uint32_t batch, const pb::LedgerRecord& record);

  // Returns false once the store may have dropped the hold.
  bool IsNeeded(uint32_t batch, const pb::Hold& hold) const;
  bool HasClosed(uint32_t batch) const { return closed_.contains(batch); }

 private:
  Checker& checker_;
  Coverage& coverage_;
  std::map<Upload, std::optional<Uploaded>> uploads_;
  std::set<Upload> of_failures_;
  std::set<std::pair<uint32_t, uint64_t>> ended_;  // batch and task
  std::set<uint32_t> closed_;
  std::set<uint32_t> forgotten_;
};

// It uploads the pieces of a few holds, one hold after the other, and then reads them again and
// again. Holds and batches share some of their pieces. It also asks for sources in the names of a
// few workers.
class FileClient final : public Node {
 public:
  FileClient(const BatchPlan& plan, Checker& checker, const FileChecker& files, uint64_t epoch,
             std::string facts);

  void Start(Instant now, Outbox& outbox) override { Tick(now, outbox); }
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override { return next_; }
  bool Done() const override { return false; }
  void CheckInvariants() const override {}
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }

 private:
  void Ask(Outbox& outbox);
  void OnHeld(const pb::StoreReply& reply, Outbox& outbox);
  void OnPieces(const pb::StoreReply& reply);
  void AskForSource(Outbox& outbox);
  void OnSource(const pb::StoreReply& reply);
  // `worker` 0: the client sends it in its own name.
  void Send(pb::StoreRequest request, Outbox& outbox, uint64_t worker = 0);

  const BatchPlan& plan_;
  Checker& checker_;
  const FileChecker& files_;
  const std::string facts_;
  const Identity self_;
  uint32_t batch_ = 0;
  std::vector<pb::Hold> holds_;
  size_t durable_ = 0;  // So many of the first holds are acknowledged.
  bool has_dropped_first_ = false;
  uint64_t request_ = 0;
  uint64_t hold_request_ = 0;
  uint64_t get_request_ = 0;
  size_t got_holds_ = 0;                             // The last get asks for so many holds.
  std::map<uint64_t, pb::SourceRequest> downloads_;  // by worker
  uint64_t source_request_ = 0;
  uint64_t asking_ = 0;  // the worker of that request
  Random random_;
  Instant next_{};
  Instant reconnect_at_{};
  std::map<std::string, uint64_t> counters_;
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_FILES_H_
