#include "monitor/dashboard/metrics.h"

#include <algorithm>
#include <initializer_list>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/report/batch_counts.h"
#include "monitor/dashboard/queues.h"
#include "monitor/dashboard/shares.h"

namespace fanmill::dashboard {
namespace {

constexpr size_t kQueueMetricsMax = 64;  // owners

// Appends one metric to the text: its header, then a line for each call of Add.
class Metric {
 public:
  Metric(std::string& text, const char* name, const char* type, const char* help)
      : text_(text), name_(name) {
    absl::StrAppend(&text_, "# HELP ", name, " ", help, "\n# TYPE ", name, " ", type, "\n");
  }

  template <class Number>
  void Add(std::initializer_list<std::pair<const char*, std::string_view>> labels, Number value) {
    text_ += name_;
    const char* before = "{";
    for (const auto& [label, content] : labels) {
      // Printable leaves no line break.
      const std::string escaped =
          absl::StrReplaceAll(Printable(content, kNameBytesMax), {{"\\", "\\\\"}, {"\"", "\\\""}});
      absl::StrAppend(&text_, std::exchange(before, ","), label, "=\"", escaped, "\"");
    }
    absl::StrAppendFormat(&text_, "%s %.15g\n", labels.size() > 0 ? "}" : "",
                          static_cast<double>(value));
  }

 private:
  std::string& text_;
  const char* name_;
};

// These cover every batch that a brief status lists. R174
void AddCounts(const View& view, std::string& text) {
  std::map<uint32_t, pb::BatchPhase> phases;
  for (const pb::BatchState& state : view.status.states()) phases[state.batch()] = state.phase();
  Metric info(text, "fanmill_batch_info", "gauge", "The name and the phase of a batch.");
  for (const pb::BatchProgress& batch : view.status.batches()) {
    info.Add({{"batch", std::to_string(batch.batch())},
              {"name", batch.name()},
              {"phase", PhaseName(phases[batch.batch()])}},
             1);
  }
  Metric size(text, "fanmill_batch_tasks", "gauge", "Tasks that were submitted to a batch.");
  for (const pb::BatchProgress& batch : view.status.batches()) {
    size.Add({{"batch", std::to_string(batch.batch())}}, CountsOf(batch).tasks);
  }
  Metric ended(text, "fanmill_tasks_total", "counter", "Tasks that have ended.");
  for (const pb::BatchProgress& batch : view.status.batches()) {
    const std::string id = std::to_string(batch.batch());
    const BatchCounts counts = CountsOf(batch);
    ended.Add({{"batch", id}, {"status", "ok"}}, counts.ok);
    ended.Add({{"batch", id}, {"status", "failed"}}, counts.failed);
    ended.Add({{"batch", id}, {"status", "cancelled"}}, counts.cancelled);
  }
}

// These cover the batches that the page shows.
void AddDetails(const View& view, std::string& text) {
  Metric failed(text, "fanmill_attempts_failed_total", "counter",
                "Attempts that failed, with those that were repeated.");
  for (const auto& [id, batch] : view.batches) {
    std::map<std::string, uint64_t> attempts;
    for (const FailureCause& cause : batch.causes) {
      if (batch.skipped > 0 && &cause == &batch.causes.back()) continue;
      attempts[cause.why] += cause.failed + cause.repeated;
    }
    for (const auto& [why, count] : attempts) {
      failed.Add({{"batch", std::to_string(id)}, {"cause", why}}, count);
    }
  }
  Metric end(text, "fanmill_batch_expected_end_seconds", "gauge",
             "The expected end of a running batch, in seconds since 1970.");
  for (const auto& [id, batch] : view.batches) {
    if (!batch.left.has_value()) continue;
    const std::string number = std::to_string(id);
    end.Add({{"batch", number}, {"estimate", "least"}}, view.at + batch.left->least);
    end.Add({{"batch", number}, {"estimate", "likely"}}, view.at + batch.left->likely);
    end.Add({{"batch", number}, {"estimate", "most"}}, view.at + batch.left->most);
  }
  Metric time(text, "fanmill_slot_seconds_total", "counter",
              "The slot time of an ended batch, by cause as in fanmill report.");
  for (const auto& [id, batch] : view.batches) {
    if (!batch.report.has_value() || !batch.has_last_report) continue;
    const std::string number = std::to_string(id);
    time.Add({{"batch", number}, {"cause", "run"}}, InSeconds(batch.report->run_us));
    for (size_t cause = 0; cause < kCauses; ++cause) {
      if (!batch.report->Lists(static_cast<Cause>(cause))) continue;
      time.Add({{"batch", number}, {"cause", CauseName(static_cast<Cause>(cause))}},
               InSeconds(batch.report->lost_us[cause]));
    }
  }
}

void AddSlots(const View& view, std::string& text) {
  std::map<std::string, int> workers = {{"ready", 0}, {"joining", 0}, {"draining", 0}, {"gone", 0}};
  std::map<std::string, std::pair<uint64_t, uint64_t>> slots;  // workers may share a name
  for (const auto& [incarnation, worker] : view.timeline.workers()) {
    const pb::Member& member = worker.member;
    const char* const state = member.ready() ? "ready" : "joining";
    ++workers[worker.gone > 0 ? "gone" : member.draining() ? "draining" : state];
    if (worker.gone > 0) continue;
    auto& [busy, idle] = slots[Printable(worker.name(), kNameBytesMax)];
    busy += worker.busy;
    idle += member.slots() - std::min(member.slots(), worker.busy);
  }
  Metric of_workers(text, "fanmill_workers", "gauge",
                    "Workers by state. A worker counts as gone for one minute.");
  for (const auto& [state, count] : workers) of_workers.Add({{"state", state}}, count);
  Metric of_slots(text, "fanmill_slots", "gauge", "The slots of a worker.");
  for (const auto& [name, counts] : slots) {
    of_slots.Add({{"worker", name}, {"state", "busy"}}, counts.first);
    of_slots.Add({{"worker", name}, {"state", "idle"}}, counts.second);
  }
}

// Two owners may look the same after Printable, so the maps add up their figures.
void AddOwners(const View& view, std::string& text) {
  std::map<std::pair<std::string, std::string>, uint64_t> held;
  for (const pb::OwnerActivity& owner : view.owners) {
    for (const auto& [resource, amount] : HeldBy(owner)) {
      held[{Printable(owner.owner(), kNameBytesMax), resource}] += amount;
    }
  }
  Metric used(text, "fanmill_resource_used", "gauge",
              "Slots (cpus), bytes of memory or items that the running tasks of an owner hold.");
  for (const auto& [key, amount] : held) {
    used.Add({{"owner", key.first}, {"resource", key.second}}, amount);
  }
  std::vector<Queue> queues = QueuesOf(view.status, {});
  queues.resize(std::min(queues.size(), kQueueMetricsMax));
  std::map<std::pair<std::string, std::string>, uint64_t> unfinished;
  for (const Queue& queue : queues) {
    for (const auto& [kind, batches] : queue.by_wait) {
      const std::string wait = kind == pb::WAIT_NONE ? "none" : WaitKindName(kind);
      unfinished[{Printable(queue.owner, kNameBytesMax), wait}] += batches;
    }
  }
  Metric batches(text, "fanmill_unfinished_batches", "gauge",
                 "The unfinished batches of an owner, by the kind of their wait.");
  for (const auto& [key, count] : unfinished) {
    batches.Add({{"owner", key.first}, {"wait", key.second}}, count);
  }
}

void AddResources(const View& view, std::string& text) {
  const std::vector<ResourceUse> resources = ResourcesOf(view.status, view.owners);
  Metric offered(text, "fanmill_resource_offered", "gauge",
                 "Slots (cpus), bytes of memory or items that the ready workers offer.");
  for (const ResourceUse& each : resources) offered.Add({{"resource", each.name}}, each.offered);
  Metric waiting(text, "fanmill_resource_waiting_batches", "gauge",
                 "Started batches whose tasks wait, because this resource is scarce.");
  for (const ResourceUse& each : resources) {
    waiting.Add({{"resource", each.name}}, each.waiting_batches);
  }
}

}  // namespace

std::string MetricsText(const View& view, const HostsUp& hosts) {
  std::string text;
  const bool has_controller = !view.outages.contains(pb::CONTROLLER);
  Metric up(text, "fanmill_up", "gauge", "1 if this part of the cluster replies.");
  for (const pb::Role role : {pb::CONTROLLER, pb::VENTILATOR, pb::SINK}) {
    up.Add({{"part", RoleName(role)}}, has_controller && !view.outages.contains(role) ? 1 : 0);
  }
  if (!has_controller) return text;
  if (!hosts.empty()) {
    Metric host_up(text, "fanmill_host_up", "gauge", "1 if this host of fanmill up has a worker.");
    for (const auto& [name, is_up] : hosts) host_up.Add({{"host", name}}, is_up ? 1 : 0);
  }
  Metric space(text, "fanmill_sink_free_bytes", "gauge",
               "The space that is left for results and files.");
  if (view.status.has_sink_free_bytes()) space.Add({}, view.status.sink_free_bytes());
  AddCounts(view, text);
  AddDetails(view, text);
  AddSlots(view, text);
  AddOwners(view, text);
  AddResources(view, text);
  return text;
}

}  // namespace fanmill::dashboard
