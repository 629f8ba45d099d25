// The checks of the workers: the legs of the ring through each of them, and their names.
#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "monitor/doctor/checks.h"
#include "monitor/doctor/ports.h"

namespace fanmill::cli {
namespace {

// A large probe counts as lost after this time, and after so many round trips of a small one.
constexpr Duration kLargeProbePatience = Millis(1500);
constexpr int64_t kLargeProbeRoundTrips = 10;

std::string ProcessOf(const Part& worker) {
  return absl::StrCat("process ", worker.member.pid(), " on ", worker.host);
}

Problem SilenceOf(const Part& worker) {
  return {
      "worker_silent", absl::StrCat(worker.name, " does not answer the controller"),
      SilenceFix(worker.member, "start it again, or wait 10 minutes until the controller drops it"),
      worker.member.name()};
}

// Returns the problem if a small probe has passed a leg, and a large one has not.
std::optional<Problem> LostLargeProbe(const doctor::Evidence& evidence, const Part& worker) {
  const pb::ProbeReply& small = evidence.ProbeOf(worker.member.incarnation());
  const auto found = evidence.large_probes.find(worker.member.incarnation());
  if (found == evidence.large_probes.end()) return std::nullopt;
  const doctor::LargeProbe& large = found->second;
  const auto round_trips_us = static_cast<uint64_t>(large.waited.count() / kLargeProbeRoundTrips);
  const bool is_overdue = large.waited >= kLargeProbePatience &&
                          round_trips_us >= std::max(small.lane_us(), small.ring_us());
  // Without a report over the lease, the worker may just have ended.
  if (!is_overdue || large.times.lease_us() == 0 || large.times.ring_us() != 0) return std::nullopt;
  const bool has_arrived = large.times.lane_us() != 0;
  if (has_arrived && small.ring_us() == 0) return std::nullopt;
  return Problem{
      "large_packets_lost",
      absl::StrCat("small messages ",
                   has_arrived ? "from " + worker.name + " reach the sink"
                               : "from the ventilator reach " + worker.name,
                   ", and large ones do not. The likely cause is a wrong MTU"),
      MtuFix(has_arrived ? evidence.status.state().sink().results() : small.lane(), worker.host)};
}

// A lost packet blocks all later messages of its connection, so it looks like a closed port.
Problem WithMtuIfItWorked(Problem problem, const Part& worker, const std::string& endpoint) {
  const bool was_ready =
      worker.health.has_value() &&
      std::ranges::count(worker.health->counters(), "ready", &pb::Counter::name) > 0;
  if (!was_ready && !worker.member.ready()) return problem;
  problem.text +=
      ". This connection has worked before, so the likely cause is a wrong MTU, which "
      "blocks it at the first large message";
  problem.advice = absl::StrCat(MtuFix(endpoint, worker.host), ". If the firewall has changed, ",
                                problem.advice);
  return problem;
}

// Returns the first leg that fails, or nullopt if none does or the cause is not this worker's.
// REQUIRES: the sink's acks reach the ventilator.
std::optional<Problem> BrokenLeg(const doctor::Evidence& evidence, const Part& worker) {
  const std::string controller = worker.DirectController();
  const pb::ProbeReply& probe = evidence.ProbeOf(worker.member.incarnation());
  // A worker without health reports does not report where it connects to.
  const auto link = [&](Channel channel, const std::string& usual) {
    return worker.Link(channel).empty() ? usual : worker.Link(channel);
  };
  const pb::ClusterState& state = evidence.status.state();
  const std::string lease = link(Channel::kLease, state.ventilator().lease());
  const std::string results = link(Channel::kResults, state.sink().results());
  if (probe.lease_us() == 0) {
    if (probe.lane().empty() && evidence.AreLanesFull()) return std::nullopt;
    return LoopbackProblem(pb::VENTILATOR, lease, controller)
        .value_or(Problem{
            "lease_blocked",
            absl::StrCat(worker.name, " does not reach the ventilator at ", EndpointText(lease)),
            FirewallFix(lease, worker.host)});
  }
  if (std::optional<Problem> lost = LostLargeProbe(evidence, worker)) return lost;
  if (probe.ring_us() != 0) return std::nullopt;
  const std::string lane = link(Channel::kLane, probe.lane());
  if (!worker.member.reports_health()) {  // it does not report whether a probe has arrived
    return Problem{"ring_blocked",
                   absl::StrCat(worker.name, " does not reach its lane at ", EndpointText(lane),
                                ", or the sink at ", EndpointText(results)),
                   absl::StrCat(LaneFirewallFix(lane, worker.host), ", and ",
                                FirewallFix(results, worker.host))};
  }
  if (probe.lane_us() == 0) {
    return WithMtuIfItWorked(
        {"lane_blocked",
         absl::StrCat(worker.name, " gets no tasks: nothing arrives over its lane at ",
                      EndpointText(lane)),
         LaneFirewallFix(lane, worker.host)},
        worker, lane);
  }
  return LoopbackProblem(pb::SINK, results, controller)
      .value_or(
          WithMtuIfItWorked({"results_blocked",
                             absl::StrCat("results of ", worker.name, " do not reach the sink at ",
                                          EndpointText(results)),
                             FirewallFix(results, worker.host)},
                            worker, results));
}

void ShowRoundTrips(const Part& worker, const pb::ProbeReply& probe, Findings& findings) {
  const auto note = [&](const char* leg, const char* way, uint64_t us) {
    if (us != 0) findings.Note(leg, absl::StrCat(worker.name, ": ", RoughTime(Micros(us)), way));
  };
  note("lease", " from the ventilator and back", probe.lease_us());
  note("lane", " over the lane, and back over the lease", probe.lane_us());
  note("results", " over the lane, to the sink, and back as an ack", probe.ring_us());
}

// Returns the workers that count. A silent worker that another one has replaced does not.
std::vector<const Part*> CheckNames(const std::vector<Part>& parts, Findings& findings) {
  std::map<std::string, std::vector<const Part*>> by_name;
  for (const Part& part : parts) {
    if (part.IsWorker()) by_name[part.member.name()].push_back(&part);
  }
  std::vector<const Part*> workers;
  for (auto& [name, same] : by_name) {
    const auto is_silent = [](const Part* part) { return part->IsSilent(); };
    if (!std::ranges::all_of(same, is_silent)) std::erase_if(same, is_silent);
    workers.insert(workers.end(), same.begin(), same.end());
    std::erase_if(same, [](const Part* part) { return part->member.draining(); });
    if (same.size() < 2 || same.front()->IsSilent() || name.empty()) continue;
    findings.Add("names",
                 {"worker_twice",
                  absl::StrCat(same.size(), " workers run under the name ", name, ", such as ",
                               ProcessOf(*same[0]), " and ", ProcessOf(*same[1])),
                  absl::StrCat("stop the one that is left over with fanmill drain ",
                               same[0]->member.number(), " or ", same[1]->member.number(),
                               ", or give each its own --name")});
  }
  findings.Pass("names", "no worker runs twice");
  std::ranges::sort(workers, {}, [](const Part* part) { return part->member.number(); });
  return workers;
}

}  // namespace

void CheckWorkers(const Examined& examined, Findings& findings) {
  const doctor::Evidence& evidence = examined.evidence;
  const std::vector<const Part*> workers = CheckNames(examined.parts, findings);
  const bool has_full_link =
      std::ranges::any_of(evidence.status.batches(), &pb::BatchProgress::has_full_link);
  uint64_t late = 0;
  uint64_t passed = 0;
  uint64_t slowest_us = 0;
  for (const Part* worker : workers) {
    const pb::ProbeReply& probe = evidence.ProbeOf(worker->member.incarnation());
    if (!examined.worker.empty()) ShowRoundTrips(*worker, probe, findings);
    passed += probe.ring_us() != 0 ? 1 : 0;
    slowest_us = std::max(slowest_us, probe.ring_us());
    std::optional<Problem> problem;
    if (worker->IsSilent()) {
      problem = SilenceOf(*worker);
    } else if (evidence.probes.contains(worker->member.incarnation()) &&
               evidence.ProbeOf(0).sink_us() != 0) {
      problem = BrokenLeg(evidence, *worker);
    }
    if (!problem.has_value()) continue;
    // A late answer proves nothing on a full link. A dead path ends the readiness (R32, R50).
    if (has_full_link && worker->member.ready()) {
      ++late;
    } else {
      findings.Add("workers", *std::move(problem));
    }
  }
  if (late > 0) {
    findings.Remark(
        "workers",
        "the answers of " + CountText(late, "worker") +
            " are late, probably because a link is full; to wait for them, raise --timeout");
  }
  if (workers.empty()) return findings.Pass("workers", "none has joined; batches wait for one");
  if (passed == 0) return findings.Skip("workers", "needs the ring");
  findings.Pass("workers",
                absl::StrCat("a probe went through ",
                             passed < workers.size() ? absl::StrCat(passed, " of ") : "",
                             CountText(workers.size(), "worker"), passed > 1 ? ", the slowest" : "",
                             " in ", RoughTime(Micros(slowest_us))));
}

}  // namespace fanmill::cli
