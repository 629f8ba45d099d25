#include "monitor/dashboard/state_json.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <tuple>
#include <vector>

#include "absl/strings/str_format.h"
#include "lib/core/printable.h"
#include "monitor/dashboard/batch_notes.h"
#include "monitor/dashboard/queues.h"
#include "monitor/dashboard/shares.h"

namespace fanmill::dashboard {
namespace {

using Json = nlohmann::json;

constexpr size_t kShownNameBytes = 60;
constexpr size_t kShownSentenceBytes = 600;
constexpr size_t kShownOfferBytes = 160;
constexpr size_t kHostsPerCauseMax = 6;

std::string Name(const std::string& name) { return Printable(name, kShownNameBytes); }
std::string Sentence(const std::string& text) { return Printable(text, kShownSentenceBytes); }
std::string GroupText(uint64_t group) { return absl::StrFormat("%016x", group); }
double Rounded(double number) { return std::round(number * 1000) / 1000; }

Json BatchJson(const View& view, const WatchedBatch& batch) {
  const BatchCounts counts = batch.counts();
  Json json = {{"batch", batch.progress.batch()},
               {"name", Name(batch.name())},
               {"owner", Name(batch.progress.owner())},
               {"phase", PhaseName(batch.phase)},
               {"paused", batch.progress.paused() && !batch.ended()},
               {"ended", batch.ended()},
               {"sealed", batch.progress.sealed()},
               {"tasks", counts.tasks},
               {"ok", counts.ok},
               {"failed", counts.failed},
               {"waiting", Sentence(batch.progress.waiting())},
               {"cancel_reason", Sentence(batch.progress.cancel_reason())},
               {"held_back", Json::array()},
               {"set_aside", Json::array()},
               {"curve", Json::array()}};
  for (const std::string& host : batch.progress.set_aside()) {
    json["set_aside"].push_back(Sentence(host));
  }
  if (batch.progress.group() != 0) {
    const std::string name = batch.name();
    json["group"] = GroupText(batch.progress.group());
    json["stage"] = Name(name.substr(name.rfind('/') + 1));
  }
  if (batch.started > 0) json["started"] = Rounded(batch.started);
  if (batch.report.has_value()) json["elapsed_s"] = InSeconds(batch.report->elapsed_us);
  if (batch.ended()) return json;
  if (batch.running()) {
    for (const std::string& text : HeldBackTexts(batch.progress)) {
      json["held_back"].push_back(Sentence(text));
    }
  }
  for (const CurvePoint& point : batch.curve) {
    const double share = batch.total() > 0 ? std::min(1.0, point.done / batch.total()) : 0;
    json["curve"].push_back(Json::array({Rounded(point.at), Rounded(share)}));
  }
  if (batch.left.has_value()) {
    json["eta"] = {{"least", Rounded(view.at + batch.left->least)},
                   {"likely", Rounded(view.at + batch.left->likely)},
                   {"most", Rounded(view.at + batch.left->most)}};
  }
  return json;
}

// Lists the pipelines of the shown batches. Their sums also cover the batches that are not shown.
void AddPipelines(const View& view, Json& state) {
  struct Sums {
    std::string name;
    uint64_t batches = 0, ended = 0, tasks = 0, ok = 0, failed = 0;
  };
  std::map<uint64_t, Sums> pipelines;
  for (const auto& [id, batch] : view.batches) {
    if (batch.progress.group() == 0) continue;
    const std::string name = batch.name();
    pipelines.try_emplace(batch.progress.group(), Sums{name.substr(0, name.rfind('/'))});
  }
  for (const pb::BatchProgress& batch : view.status.batches()) {
    if (!pipelines.contains(batch.group())) continue;
    Sums& sums = pipelines.at(batch.group());
    const auto shown = view.batches.find(batch.batch());
    const bool is_shown = shown != view.batches.end();  // It has newer counts from the sink.
    ++sums.batches;
    sums.ended += (is_shown ? shown->second.ended() : batch.closed()) ? 1 : 0;
    const BatchCounts counts = is_shown ? shown->second.counts() : CountsOf(batch);
    sums.tasks += counts.tasks;
    sums.ok += counts.ok;
    sums.failed += counts.failed;
  }
  state["pipelines"] = Json::array();
  for (const auto& [group, sums] : pipelines) {
    state["pipelines"].push_back({{"group", GroupText(group)},
                                  {"name", Name(sums.name)},
                                  {"batches", sums.batches},
                                  {"ended_batches", sums.ended},
                                  {"tasks", sums.tasks},
                                  {"ok", sums.ok},
                                  {"failed", sums.failed}});
  }
}

// Returns the started, unfinished batches, or else the newest ended batch. It adds the ended stages
// of their pipelines.
std::vector<const WatchedBatch*> CurrentBatches(const View& view) {
  std::vector<const WatchedBatch*> batches;
  const WatchedBatch* newest = nullptr;
  for (const auto& [id, batch] : view.batches) {
    if (batch.started == 0) continue;
    newest = &batch;
    if (!batch.ended()) batches.push_back(&batch);
  }
  if (batches.empty() && newest != nullptr) batches.push_back(newest);
  std::set<uint64_t> groups;
  for (const WatchedBatch* batch : batches) groups.insert(batch->progress.group());
  groups.erase(0);
  for (const auto& [id, batch] : view.batches) {
    if (groups.contains(batch.progress.group()) && std::ranges::count(batches, &batch) == 0) {
      batches.push_back(&batch);
    }
  }
  return batches;
}

void AddFailures(const View& view, Json& state) {
  std::vector<std::pair<const WatchedBatch*, const FailureCause*>> causes;
  uint64_t attempts = 0;
  uint64_t skipped = 0;
  for (const WatchedBatch* batch : CurrentBatches(view)) {
    attempts += batch->failed_attempts();
    skipped += batch->skipped;
    for (const FailureCause& cause : batch->causes) causes.emplace_back(batch, &cause);
  }
  std::ranges::stable_sort(causes, std::greater{},
                           [](const auto& each) { return each.second->failed; });
  state["failed_attempts"] = attempts;
  state["skipped_tasks"] = skipped;
  state["causes"] = causes.size();
  state["failures"] = Json::array();
  causes.resize(std::min(causes.size(), kCausesShownMax));
  for (const auto& [batch, cause] : causes) {
    Json hosts = Json::array();
    for (const HostFailures& host : cause->hosts) {
      if (hosts.size() == kHostsPerCauseMax) break;
      hosts.push_back({{"name", Name(host.host)}, {"attempts", host.failed + host.repeated}});
      if (!host.items.empty()) hosts.back()["items"] = Name(FormatLabels(host.items));
    }
    state["failures"].push_back({{"batch", batch->progress.batch()},
                                 {"why", Sentence(cause->why)},
                                 {"line", Sentence(cause->line)},
                                 {"failed", cause->failed},
                                 {"repeated", cause->repeated},
                                 {"more_hosts", cause->hosts.size() - hosts.size()},
                                 {"hosts", hosts}});
  }
}

// A bar is [from, to, fate, nth]. Its times count from now, which keeps the text short.
Json SlotJson(double at, const WorkerLine& worker, uint32_t slot) {
  static constexpr const char* kFates[] = {"ok", "failed", "repeated", "running", "overdue"};
  Json bars = Json::array();
  uint64_t next = 0;
  const auto add = [&](const Bar& bar, uint64_t nth) {
    next = nth + 1;
    if (bar.to < at - kTimelineSeconds) return;
    bars.push_back(
        Json::array({Rounded(bar.from - at), Rounded(bar.to - at), kFates[bar.fate], nth}));
  };
  if (const auto ended = worker.ended.find(slot); ended != worker.ended.end()) {
    for (const Bar& bar : ended->second) add(bar, bar.nth);
  }
  if (worker.running.contains(slot)) add(worker.running.at(slot), next);
  return bars;
}

Json WorkerJson(const View& view, const WorkerLine& worker) {
  Json json = {{"name", Name(worker.name())},
               {"slots", worker.member.slots()},
               {"busy", worker.busy},
               {"offer", Printable(OfferText(worker.member.offer()), kShownOfferBytes)},
               {"ready", worker.member.ready()},
               {"draining", worker.member.draining()},
               {"rate", Rounded(worker.rate())}};
  if (worker.gone > 0) {
    json["gone"] = Rounded(worker.gone);
    json["death"] = Name(worker.death);
  }
  if (view.timeline.HasBars(view.at)) {
    json["bars"] = Json::array();
    for (uint32_t slot = 1; slot <= worker.member.slots(); ++slot) {
      json["bars"].push_back(SlotJson(view.at, worker, slot));
    }
    return json;
  }
  json["band"] = Json::array();
  for (const WorkerLine::Second& second : worker.seconds) {
    json["band"].push_back(Json::array({Rounded(second.at - view.at), second.busy}));
  }
  return json;
}

// With too many workers, those that worked least in the last minute are of most interest.
void AddWorkers(const View& view, Json& state) {
  std::vector<std::pair<double, const WorkerLine*>> workers;
  uint64_t slots = 0;
  uint64_t busy = 0;
  for (const auto& [incarnation, worker] : view.timeline.workers()) {
    double worked = 0;
    for (const WorkerLine::Second& second : worker.seconds) worked += second.busy;
    workers.emplace_back(worked / std::max(1u, worker.member.slots()), &worker);
    slots += worker.gone > 0 ? 0 : worker.member.slots();
    busy += worker.busy;
  }
  std::ranges::stable_sort(workers, {}, [](const auto& each) { return each.first; });
  const size_t shown = std::min(workers.size(), kWorkersShownMax);
  state["slots"] = slots;
  state["busy"] = busy;
  state["more_workers"] = workers.size() - shown;
  workers.resize(shown);
  std::ranges::sort(workers, {}, [](const auto& each) {
    return std::tuple(each.second->name(), each.second->member.incarnation());
  });
  state["workers"] = Json::array();
  for (const auto& [worked, worker] : workers) {
    state["workers"].push_back(WorkerJson(view, *worker));
  }
}

void AddShares(const View& view, Json& state) {
  state["shared"] = IsShared(view.status);
  state["owners"] = Json::array();
  for (const pb::OwnerActivity& owner : view.owners) {
    if (state["owners"].size() == kOwnersShownMax) break;
    state["owners"].push_back({{"owner", Name(owner.owner())},
                               {"slots", owner.slots()},
                               {"text", Sentence(HeldText(owner))}});
  }
  state["more_owners"] = static_cast<size_t>(view.owners.size()) - state["owners"].size();
  for (const ResourceUse& resource : ResourcesOf(view.status, view.owners)) {
    state["resources"].push_back({{"name", Name(resource.name)},
                                  {"offered", resource.offered},
                                  {"used", resource.used},
                                  {"waiting_batches", resource.waiting_batches},
                                  {"text", Sentence(UseText(resource))}});
  }
}

// Counts the batches that the page does not show.
void AddQueues(const View& view, Json& state) {
  std::set<uint32_t> shown;
  for (const auto& [id, batch] : view.batches) shown.insert(id);
  size_t more = static_cast<size_t>(view.status.batches_size()) - shown.size();
  for (const pb::OmittedBatches& omitted : view.status.omitted()) more += omitted.batches();
  state["more_batches"] = more;
  state["queues"] = Json::array();
  uint64_t queued = 0;
  for (const Queue& queue : QueuesOf(view.status, shown)) {
    queued += queue.batches;
    if (state["queues"].size() == kOwnersShownMax) continue;
    state["queues"].push_back({{"owner", Name(queue.owner)},
                               {"batches", queue.batches},
                               {"tasks", queue.tasks},
                               {"text", QueueText(queue)}});
  }
  state["more_unfinished"] = queued;
}

}  // namespace

std::string StateJson(const View& view, std::string (*options_of)(const v1::BatchProgress&)) {
  Json state = {{"schema", "fanmill.state/1"}, {"at", Rounded(view.at)}};
  for (const char* list : {"outages", "batches", "throughput", "events"}) {
    state[list] = Json::array();
  }
  for (const auto& [role, outage] : view.outages) {
    state["outages"].push_back({{"part", RoleName(role)},
                                {"since", Rounded(outage.since)},
                                {"why", Sentence(outage.why)}});
  }
  for (const auto& [id, batch] : view.batches) {
    state["batches"].push_back(BatchJson(view, batch));
    state["batches"].back()["options"] = Sentence(options_of(batch.progress));
  }
  AddPipelines(view, state);
  AddQueues(view, state);
  AddShares(view, state);
  for (const Throughput& step : view.throughput) {
    state["throughput"].push_back({{"from", Rounded(step.from)},
                                   {"to", Rounded(step.to)},
                                   {"ok", step.ok},
                                   {"failed", step.failed}});
  }
  for (const Event& event : view.events.events()) {
    state["events"].push_back({{"at", Rounded(event.at)},
                               {"subject", Name(event.subject)},
                               {"text", Sentence(event.text)},
                               {"bad", event.bad}});
  }
  AddFailures(view, state);
  AddWorkers(view, state);
  return state.dump();
}

}  // namespace fanmill::dashboard
