// SnapshotClient: plays several copies of one task that save checkpoints at the same time, and a
// reader. It checks that the sink lists only whole sets, never an older one than it has confirmed,
// and that it deletes the replaced ones. R292, R293
#ifndef FANMILL_TESTS_SIM_SNAPSHOT_CLIENT_H_
#define FANMILL_TESTS_SIM_SNAPSHOT_CLIENT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/files.h"

namespace fanmill::sim {

class SnapshotClient final : public Node {
 public:
  SnapshotClient(const BatchPlan& plan, Checker& checker, const FileChecker& files, uint64_t epoch,
                 std::string facts);

  void Start(Instant now, Outbox& outbox) override { Tick(now, outbox); }
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override { return next_; }
  bool Done() const override { return false; }
  void CheckInvariants() const override {}
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }

 private:
  using Version = std::pair<uint64_t, uint64_t>;  // the chunk and the sequence
  using OnReply = std::function<void(const pb::StoreReply&, Outbox&)>;
  struct Copy {
    Version version;
    uint64_t step = 0;  // the two holds with names, and then the one that completes the set
  };

  std::string NameOf(Version version) const;
  void Save(size_t index, Outbox& outbox);
  void OnSaved(size_t index, const Copy& asked, Version confirmed, const pb::StoreReply& reply,
               Outbox& outbox);
  void Read(Outbox& outbox);
  void Fetch(Version listed, Outbox& outbox);
  void CountOld(Outbox& outbox);
  Version Confirmed() const { return confirmed_.empty() ? Version() : *confirmed_.rbegin(); }
  void Expect(bool holds, const std::string& otherwise);
  void Send(pb::StoreRequest request, OnReply on_reply, Outbox& outbox);

  const BatchPlan& plan_;
  Checker& checker_;
  const FileChecker& files_;
  const std::string facts_;
  const Identity self_;
  Random random_;
  uint32_t batch_ = 0;
  std::vector<Copy> copies_;
  std::set<Version> completed_;  // The sink may have got their last holds.
  std::set<Version> confirmed_;
  std::map<uint64_t, OnReply> open_;  // by request
  uint64_t request_ = 0;
  Instant next_{};
  Instant reconnect_at_{};
  std::map<std::string, uint64_t> counters_;
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_SNAPSHOT_CLIENT_H_
