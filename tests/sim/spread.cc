#include "tests/sim/spread.h"

#include <algorithm>
#include <optional>
#include <string>

#include "lib/core/limits.h"
#include "lib/files/sharing.h"
#include "sink/sources.h"

namespace fanmill::sim {
namespace {

constexpr int kStepsPerPiece = 4;

// The host with the index 0 is the sink, so that an index is also the id of a source.
class SpreadRun {
 public:
  explicit SpreadRun(const SpreadPlan& plan)
      : plan_(plan),
        step_(Micros(static_cast<int64_t>(1e6 * kPieceBytesMax / plan.bytes_per_second) /
                         kStepsPerPiece +
                     1)) {
    hosts_.push_back({.plan = {.has_file = true}, .have = plan.pieces});
    for (const SpreadHost& host : plan.hosts)
      hosts_.push_back({.plan = host, .have = host.has_file ? plan.pieces : 0});
  }

  Spread Run() {
    Spread spread;
    spread.ends.assign(plan_.hosts.size(), Duration::max());
    // The sink alone would be far quicker than this, also for the slowest link of any plan.
    const Duration give_up =
        Seconds(60) +
        step_ * static_cast<int64_t>(kStepsPerPiece * plan_.pieces * (100 + hosts_.size()));
    for (size_t left = plan_.hosts.size(); left > 0 && now_ < give_up; now_ += step_) {
      if (now_ >= plan_.sink_restarts && now_ - step_ < plan_.sink_restarts)
        rule_.emplace("sink:1");
      for (uint64_t id = 1; id < hosts_.size(); ++id) {
        Host& host = hosts_[id];
        if (Lives(host)) ReportIfDue(id);
        const bool is_dead = now_ >= host.plan.dies;
        if (spread.ends[id - 1] != Duration::max() || !(is_dead || IsWhole(host))) continue;
        spread.ends[id - 1] = is_dead ? Duration{0} : now_;
        --left;
      }
      MoveBytes();
    }
    spread.sink_files = sink_bytes_ / static_cast<double>(plan_.pieces * kPieceBytesMax);
    return spread;
  }

 private:
  struct Host {
    SpreadHost plan;
    uint64_t have = 0;
    uint64_t source = 0;
    double bytes = 0;  // of the next piece
    Duration took{0};  // for these
    LinkSpeed speed = {};
    Duration reports{0};
    Duration gives_up{0};  // on a source that is silent from now on
    bool is_announced = false;
    bool flows = false;
    double demand = 0;  // the sum of the readers' rates, as if each were alone
  };

  bool Lives(const Host& host) const { return now_ >= host.plan.begins && now_ < host.plan.dies; }
  bool IsWhole(const Host& host) const { return host.have == plan_.pieces; }

  void ReportIfDue(uint64_t id) {
    Host& host = hosts_[id];
    if (IsWhole(host)) {
      if (!host.is_announced || now_ >= host.reports) Report(id, pb::SourceRequest::READING);
      return;
    }
    const Host& source = hosts_[host.source];
    if (Lives(source) && source.plan.is_open)
      host.gives_up = now_ + kPeerSilenceMin + kPeerKnockPatience;
    if (now_ >= host.gives_up || (!source.plan.is_right && source.have > host.have)) {
      Report(id, pb::SourceRequest::SOURCE_FAILED);
    } else if (now_ >= host.reports) {
      Report(id, pb::SourceRequest::READING);
    }
  }

  void Report(uint64_t id, pb::SourceRequest::State state) {
    Host& host = hosts_[id];
    pb::SourceRequest request;
    if (host.plan.serves) request.mutable_port()->set_endpoint(std::to_string(id) + ":1");
    if (!host.is_announced) request.mutable_name()->assign(kPieceNameBytes, 'f');
    request.set_pieces(plan_.pieces);
    request.set_have(host.have);
    request.set_source(host.source);
    request.set_speed(host.speed.BytesPerSecond());
    request.set_state(state);
    const pb::SourceReply reply = rule_->Ask(Instant{} + now_, id, request);
    if (plan_.checks_invariants) rule_->CheckInvariants();
    host.is_announced = IsWhole(host);
    host.reports = now_ + (IsWhole(host) ? kHolderReportsEvery
                                         : Micros(static_cast<int64_t>(reply.report_us())));
    if (reply.source() == host.source && state == pb::SourceRequest::READING) return;
    host.source = reply.source();
    host.bytes = 0;
    host.took = {};
    host.speed = {};
    host.gives_up = now_ + kPeerPatience + kPeerKnockPatience;
  }

  // The readers of a host share its link in proportion to their own rates.
  void MoveBytes() {
    for (Host& host : hosts_) host.demand = 0;
    for (Host& host : hosts_) {
      Host& source = hosts_[host.source];
      host.flows = source.have > host.have && Lives(host) && Lives(source) && source.plan.is_open;
      if (host.flows) source.demand += std::min(host.plan.down, source.plan.up);
    }
    const double step_bytes = plan_.bytes_per_second * static_cast<double>(step_.count()) / 1e6;
    for (Host& host : hosts_) {
      if (!host.flows) continue;
      const Host& source = hosts_[host.source];
      const double moved = step_bytes * std::min(host.plan.down, source.plan.up) *
                           std::min(1.0, source.plan.up / source.demand);
      if (host.source == 0) sink_bytes_ += moved;
      host.bytes += moved;
      host.took += step_;
      if (host.bytes < kPieceBytesMax) continue;
      host.speed.OnPiece(kPieceBytesMax, std::exchange(host.took, Duration{0}));
      host.bytes = 0;
      ++host.have;
    }
  }

  const SpreadPlan& plan_;
  const Duration step_;
  Duration now_{0};
  std::optional<Sources> rule_{"sink:1"};
  std::vector<Host> hosts_;
  double sink_bytes_ = 0;
};

}  // namespace

Duration Spread::LastEnd() const { return std::ranges::max(ends); }

Spread SimulateSpread(const SpreadPlan& plan) { return SpreadRun(plan).Run(); }

}  // namespace fanmill::sim
