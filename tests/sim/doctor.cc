#include "tests/sim/doctor.h"

#include <utility>

#include "cli/doctor/examination.h"
#include "lib/daemon/health_reporter.h"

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

 private:
  Instant measured_{};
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
  explicit Doctor(doctor::ExaminationOptions options)
      : DoctorParts{doctor::Examination(std::move(options))}, WrappedNode(examination) {}

  const std::map<std::string, uint64_t>& Counters() const override {
    counters_.clear();
    if (examination.IsComplete()) counters_["doctor_complete"] = 1;
    for (const pb::Member& member : examination.evidence().status.members()) {
      pb::Health health;
      if (health.ParseFromString(member.health()) && health.deaf()) ++counters_["doctor_deaf"];
    }
    return counters_;
  }

 private:
  mutable std::map<std::string, uint64_t> counters_;
};

}  // namespace

std::unique_ptr<Node> WithHealth(std::unique_ptr<Node> node) {
  return std::make_unique<Reporting>(std::move(node));
}

Process::Setup DoctorSetup(HostId host, HostId controller) {
  Process::Setup setup{host, "doctor", pb::CLIENT};
  setup.make = [controller](uint64_t, uint64_t seed, Instant) {
    return std::make_unique<Doctor>(
        doctor::ExaminationOptions{Process::Endpoint(controller, Channel::kControl), seed | 1, ""});
  };
  return setup;
}

}  // namespace fanmill::sim
