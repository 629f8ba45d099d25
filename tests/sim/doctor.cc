#include "tests/sim/doctor.h"

#include <utility>

#include "lib/daemon/health_reporter.h"
#include "monitor/doctor/examination.h"

namespace fanmill::sim {
namespace {

class HealthyHost final : public HealthSource {
 public:
  void Begin(Instant now) override { measured_ = now + Millis(3); }
  std::optional<pb::Health> Result(Instant now) override {
    if (now < measured_) return std::nullopt;
    pb::Health health;
    health.set_version("sim");
    return health;
  }
  void Prune() override { cache_.set_bytes_before(cache_.bytes_before() + 1); }
  std::optional<pb::PrunedCache> Pruned() override { return cache_; }

 private:
  Instant measured_{};
  pb::PrunedCache cache_;
};

struct ReportingParts {
  explicit ReportingParts(std::unique_ptr<Node> owned) : node(std::move(owned)) {}

  std::unique_ptr<Node> node;
  HealthyHost host;
  HealthReporter reporter{*node, host};
};

class Reporting final : private ReportingParts, public WrappedNode {
 public:
  explicit Reporting(std::unique_ptr<Node> owned)
      : ReportingParts(std::move(owned)), WrappedNode(static_cast<Node&>(reporter)) {}
};

struct DoctorParts {
  doctor::Examination examination;
};

class Doctor final : private DoctorParts, public WrappedNode {
 public:
  Doctor(doctor::ExaminationOptions options, bool prunes)
      : DoctorParts{doctor::Examination(std::move(options))},
        WrappedNode(examination),
        prunes_(prunes) {}

  void Start(Instant now, Outbox& outbox) override {
    WrappedNode::Start(now, outbox);
    MarkCommands(outbox);
  }
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override {
    WrappedNode::Handle(now, from, message, outbox);
    MarkCommands(outbox);
  }
  void Tick(Instant now, Outbox& outbox) override {
    WrappedNode::Tick(now, outbox);
    MarkCommands(outbox);
  }

  const std::map<std::string, uint64_t>& Counters() const override {
    counters_.clear();
    if (examination.IsComplete()) counters_["doctor_complete"] = 1;
    for (const pb::Member& member : examination.evidence().status.members()) {
      pb::Health health;
      if (health.ParseFromString(member.health()) && health.deaf()) ++counters_["doctor_deaf"];
      if (health.cache().bytes_before() == 1) ++counters_["doctor_pruned"];
    }
    return counters_;
  }

 private:
  void MarkCommands(Outbox& outbox) const {
    if (!prunes_) return;
    for (Outgoing& each : outbox.Take()) {
      const auto* const wire = std::get_if<Wire>(&each.message);
      if (wire != nullptr && wire->envelope->has_command()) {
        pb::Envelope marked = *wire->envelope;
        marked.mutable_command()->set_prunes_caches(true);
        each.message = Wire{std::make_shared<const pb::Envelope>(std::move(marked)), {}};
      }
      outbox.Send(each.to, std::move(each.message));
    }
  }

  const bool prunes_;
  mutable std::map<std::string, uint64_t> counters_;
};

}  // namespace

std::unique_ptr<Node> WithHealth(std::unique_ptr<Node> node) {
  return std::make_unique<Reporting>(std::move(node));
}

Process::Setup DoctorSetup(HostId host, HostId controller, bool prunes) {
  Process::Setup setup{host, "doctor", pb::CLIENT};
  setup.make = [controller, prunes](uint64_t, uint64_t seed, Instant) {
    return std::make_unique<Doctor>(
        doctor::ExaminationOptions{Process::Endpoint(controller, Channel::kControl), seed | 1, ""},
        prunes);
  };
  return setup;
}

}  // namespace fanmill::sim
