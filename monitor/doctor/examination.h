// Examination: the node of `fanmill doctor`. It uses every channel of the cluster, and repeats each
// request until it has the reply or its time is over. It collects Evidence and judges nothing.
// It changes no batch, and never receives a task. R136 to R138
#ifndef FANMILL_MONITOR_DOCTOR_EXAMINATION_H_
#define FANMILL_MONITOR_DOCTOR_EXAMINATION_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "lib/core/node.h"
#include "monitor/doctor/evidence.h"
#include "monitor/doctor/visit.h"

namespace fanmill::doctor {

// An examination probes so many workers at most, first those that are not ready.
inline constexpr size_t kWorkersProbedMax = 64;

struct ExaminationOptions {
  std::string controller;  // numeric endpoint
  uint64_t id = 0;         // random, not 0
  std::string worker;      // examines only the workers of this number, name or host; empty: all
  Duration patience = Seconds(5);
  bool may_visit = true;  // A person's ticket gets no lane. R226
};

class Examination final : public Node {
 public:
  explicit Examination(ExaminationOptions options)
      : options_(std::move(options)), self_{pb::CLIENT, options_.id, 0} {}

  void Start(Instant now, Outbox& outbox) override;
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override { return done_ ? kNever : std::min(ask_at_, give_up_); }
  bool Done() const override { return done_; }
  void CheckInvariants() const override {}
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }

  const Evidence& evidence() const { return evidence_; }
  // Returns true if no reply is missing. Parts that the controller lists as gone owe none.
  bool IsComplete() const;

 private:
  void OnControl(Instant now, const pb::Envelope& envelope, Outbox& outbox);
  void OnProbeReply(Instant now, const pb::ProbeReply& reply);
  void OnStatus(Outbox& outbox);
  void ChooseWorkers();
  void LeadTo(Channel channel, const std::string& endpoint, Outbox& outbox);
  void AskController(Instant now, Outbox& outbox);
  void AskVentilatorAndSink(Outbox& outbox);
  bool IsLive(pb::Role role) const;
  bool IsMeasured(uint64_t incarnation) const;
  bool AwaitsLargeProbe(uint64_t incarnation) const;

  const ExaminationOptions options_;
  Identity self_;
  Evidence evidence_;
  Visit visit_{options_.id, evidence_};
  std::map<Channel, std::string> endpoints_;
  // The examined workers. A worker that joins later would not have the time to answer.
  std::set<uint64_t> workers_;
  std::vector<uint64_t> probed_;  // incarnations, and 0 for the sink
  Instant began_{};
  Instant ask_at_{};
  Instant give_up_{};
  bool done_ = false;
  std::map<std::string, uint64_t> counters_;
};

}  // namespace fanmill::doctor

#endif  // FANMILL_MONITOR_DOCTOR_EXAMINATION_H_
