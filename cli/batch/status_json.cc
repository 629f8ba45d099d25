#include "cli/batch/status_json.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_format.h"
#include "batch/submit/job_id.h"
#include "cli/batch/tables.h"
#include "lib/core/names.h"
#include "lib/core/needs.h"
#include "lib/report/timing_report.h"
#include "monitor/dashboard/batch_notes.h"
#include "monitor/dashboard/queues.h"

namespace fanmill::cli {
namespace {

using Json = nlohmann::ordered_json;

Json NumberOrNull(uint64_t number) { return number > 0 ? Json(number) : Json(); }

Json OfItems(const google::protobuf::RepeatedPtrField<pb::Amount>& items) {
  Json json = Json::object();
  for (const pb::Amount& item : items) json[item.name()] = item.count();
  return json;
}

Json OfNeeds(const pb::Needs& needs) {
  Json on = Json::array();
  for (const pb::Tags& tags : needs.on()) on.push_back(tags.any());
  Json shares = Json::object();
  if (const pb::Amount* share = FindShare(needs)) shares[share->name()] = share->shares();
  return {
      {"cpus", CpusOf(needs)},
      {"memory_bytes", NumberOrNull(needs.memory_bytes())},
      {"memory_max_bytes", NumberOrNull(std::max(needs.memory_bytes(), needs.memory_max_bytes()))},
      {"items", OfItems(needs.items())},
      {"on", on},
      {"not_on", needs.not_on()},
      {"shares", shares},
      {"pin", needs.pin()}};
}

void AddSharing(const client::BatchStatus& status, Json& json) {
  const pb::BatchProgress& batch = status.progress;
  json["needs"] = OfNeeds(batch.needs());
  json["priority"] = batch.priority();
  if (batch.group() != 0) json["group"] = absl::StrFormat("%016x", batch.group());
  if (batch.has_gang())
    json["gang"] = {{"nodes", batch.gang().parts()}, {"mpi", batch.gang().mpi()}};
  json["max_running"] = NumberOrNull(batch.max_running());
  json["after"] = batch.order().after();
  json["after_any"] = batch.order().after_any();
  json["after_each"] = NumberOrNull(batch.order().after_each());
  json["cancel_reason"] = batch.cancel_reason();
  json["memory_retries"] = batch.memory_retries();
  const pb::BatchProgress& now =
      status.phase == pb::RUNNING ? batch : pb::BatchProgress::default_instance();
  json["blocked"] = now.blocked();
  json["scarce"] = now.scarce();
  json["memory_wanted_bytes"] = NumberOrNull(now.memory_wanted_bytes());
  json["held_back"] = dashboard::HeldBackTexts(now);
}

void AddOutlook(const pb::BatchProgress& batch, const Outlook& outlook, Json& json) {
  const auto rounded = [](double number) { return std::round(number * 10) / 10; };
  const std::optional<dashboard::TimeLeft>& left = outlook.left;
  const std::optional<uint64_t> slots = outlook.SlotsOf(batch);
  json["slots"] = slots.has_value() ? Json(*slots) : Json();
  json["left_s"] = left.has_value() ? Json(rounded(left->likely)) : Json();
  json["left_least_s"] = left.has_value() ? Json(rounded(left->least)) : Json();
  json["left_most_s"] = left.has_value() ? Json(rounded(left->most)) : Json();
  json["tasks_per_s"] = outlook.tasks_per_s > 0 ? Json(outlook.tasks_per_s) : Json();
}

Json OfBatch(const client::BatchStatus& status, const Outlooks& outlooks) {
  const pb::BatchProgress& batch = status.progress;
  const BatchCounts counts = status.counts();
  const uint64_t submitted = batch.submitted_unix_us();
  Json json = {{"batch", batch.batch()},
               {"name", batch.name()},
               {"phase", PhaseName(status.phase)},
               {"ended", status.ended()},
               {"handler", batch.handler()},
               {"tasks", counts.tasks},
               {"sealed", batch.sealed()},
               {"ok", counts.ok},
               {"failed", counts.failed},
               {"lost", batch.lost()},
               {"cancelled", counts.cancelled},
               {"out", batch.outstanding()},
               {"retried", batch.retried()},
               {"age_s", InSeconds(batch.age_us())},
               {"waiting", batch.waiting()},
               {"results_dropped", batch.results_dropped()},
               {"set_aside", batch.set_aside()},
               {"waiting_kind", dashboard::WaitKindName(client::WaitKindOf(batch))},
               {"owner", batch.owner()},
               {"submitted_unix_s", submitted > 0 ? Json(InSeconds(submitted)) : Json()},
               {"retry_of", batch.retry_of() > 0 ? Json(batch.retry_of()) : Json()},
               {"paused", batch.paused() && !status.ended()},
               {"halted", client::IsHaltedByOption(batch) ? batch.halted().why() : ""}};
  AddOutlook(batch, outlooks.Of(batch.batch()), json);
  AddSharing(status, json);
  if (const auto found = outlooks.findings.find(batch.batch()); found != outlooks.findings.end())
    json["findings"] = FindingsJson<Json>(found->second);
  if (const pb::FullLink& link = batch.full_link(); batch.has_full_link() && !status.ended()) {
    json["full_link"] = {{"bytes", link.bytes()},
                         {"bytes_per_s", link.bytes_per_s()},
                         {"workers", link.workers()},
                         {"hosts", link.hosts()}};
  }
  if (counts.withdrawn > 0) json["withdrawn"] = counts.withdrawn;
  if (status.is_cancelled() && !batch.cancelled_by().empty()) {
    json["cancelled_by"] = batch.cancelled_by();
  }
  if (!batch.pruned_by().empty()) json["pruned_by"] = batch.pruned_by();
  if (!batch.only_phase()) return json;
  for (const char* key :
       {"tasks", "sealed", "ok", "failed", "lost", "cancelled", "out", "retried", "age_s"}) {
    json[key] = nullptr;
  }
  return json;
}

Json OfCauses(const std::vector<FailureCause>& causes) {
  Json list = Json::array();
  for (const FailureCause& cause : causes) {
    Json tasks = Json::array();
    for (const uint64_t task : cause.tasks) tasks.push_back(task + 1);
    Json hosts = Json::array();
    for (const HostFailures& host : cause.hosts) {
      hosts.push_back({{"host", host.host}, {"failed", host.failed}, {"retried", host.repeated}});
      if (!host.items.empty()) hosts.back()["items"] = ParseItems(FormatLabels(host.items));
    }
    list.push_back({{"status", cause.status == pb::OK ? "other" : StatusName(cause.status)},
                    {"code", cause.code},
                    {"why", cause.why},
                    {"error_line", cause.lines_differ ? Json() : Json(cause.line)},
                    {"failed", cause.failed},
                    {"retried", cause.repeated},
                    {"tasks", tasks},
                    {"hosts", hosts}});
  }
  return list;
}

void AddAttempts(const BatchAttempts& attempts, Json& json) {
  for (const auto& [number, task] : attempts.tasks) {
    const std::optional<Duration>& age = task.checkpoint_age;
    json["attempts"].push_back(
        {{"task", number},
         {"attempt", task.attempt},
         {"host", task.host},
         {"state", task.state},
         {"checkpoint_age_s", age ? Json(InSeconds(static_cast<uint64_t>(age->count()))) : Json()},
         {"checkpoint_bytes", age ? Json(task.checkpoint_bytes) : Json()},
         {"trouble", task.trouble}});
  }
  if (attempts.ok_after_retry > 0) json["ok_after_retry"] = attempts.ok_after_retry;
  if (!attempts.keeping_hosts.empty()) json["keeping_hosts"] = attempts.keeping_hosts;
}

Json OfOffer(const pb::Offer& offer) {
  return {{"memory_bytes", offer.memory_bytes()},
          {"items", OfItems(offer.items())},
          {"tags", offer.tags()}};
}

Json OfMember(const pb::CommandReply& status, const pb::Member& member) {
  Json json = {{"role", RoleName(member.role())},
               {"number", member.number()},
               {"name", member.name()},
               {"host", member.host()},
               {"pid", member.pid()},
               {"state", StateOf(member)},
               {"slots", member.slots()},
               {"running", member.running()},
               {"silent_s", InSeconds(member.silent_us())},
               {"waiting", client::WhyJoining(status, member).text},
               {"draining", member.draining()},
               {"via", member.via()},
               {"end", EndOf(member)},
               {"death", member.death()},
               {"busy_slots", BusySlotsOf(member)},
               {"offer", member.has_offer() ? OfOffer(member.offer()) : Json()}};
  if (member.role() == pb::WORKER) json["landlock"] = member.offer().landlock();
  if (!member.ticket().empty()) json["ticket"] = member.ticket();
  return json;
}

Json OfOwners(const Outlooks& outlooks) {
  if (outlooks.silent.contains(pb::VENTILATOR)) return nullptr;
  Json owners = Json::array();
  for (const pb::OwnerActivity& owner : outlooks.owners) {
    owners.push_back({{"owner", owner.owner()},
                      {"slots", owner.slots()},
                      {"memory_bytes", owner.memory_bytes()},
                      {"items", OfItems(owner.items())}});
  }
  return owners;
}

Json ProblemsJson(const std::vector<Problem>& problems) {
  Json list = Json::array();
  for (const Problem& problem : problems) {
    list.push_back({{"cause", problem.cause}, {"text", problem.text}, {"fix", problem.advice}});
  }
  return list;
}

void AddJobs(const fleet::JobReport& report, Json& line) {
  const std::string key = report.kind.Key();
  line[key] = report.Lines();
  Json& jobs = line[key + "_jobs"] = Json::array();
  for (const fleet::ReportedJob& job : report.jobs) {
    jobs.push_back(
        {{"job", job.id}, {"state", job.state}, {"node", job.node}, {"reason", job.reason}});
  }
  line[key + "_problems"] = ProblemsJson(report.problems);
}

void AddFleet(const fleet::FleetView& view, Json& line) {
  Json& hosts = line["hosts"] = Json::array();
  for (const fleet::HostView& host : view.hosts) {
    hosts.push_back({{"name", host.name}, {"state", host.state}, {"reason", host.reason}});
  }
  Json& restarts = line["restarts"] = Json::array();
  for (const fleet::Restart& restart : view.restarts) {
    restarts.push_back(
        {{"name", restart.name}, {"unix_s", restart.time}, {"reason", restart.reason}});
  }
  line["problems"] = ProblemsJson(view.problems);
  line["supervisor"] = view.supervisor;
}

std::string LineOf(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace

std::string BatchLines(const std::vector<client::BatchStatus>& batches, const Outlooks& outlooks,
                       const std::vector<FailureCause>* causes, uint64_t cluster_id,
                       const BatchAttempts* attempts) {
  std::string lines;
  for (const client::BatchStatus& batch : batches) {
    Json line = OfBatch(batch, outlooks);
    if (causes != nullptr) line["failures"] = OfCauses(*causes);
    if (attempts != nullptr) AddAttempts(*attempts, line);
    if (batch.progress.has_job() && cluster_id != 0) {
      line["slurm_job_id"] = slurm::JobIds(cluster_id).IdOf(batch.progress.batch());
    }
    lines += LineOf(line);
  }
  return lines;
}

std::string StatusLine(const pb::CommandReply& status, const Outlooks& outlooks,
                       const fleet::JobReport& report,
                       const std::optional<fleet::FleetView>& view) {
  Json members = Json::array();
  Json batches = Json::array();
  for (const pb::Member& member : status.members()) members.push_back(OfMember(status, member));
  for (const auto& batch : client::BatchesOf(status)) batches.push_back(OfBatch(batch, outlooks));
  Json line = {{"members", std::move(members)},
               {"batches", std::move(batches)},
               {"durability", DurabilityName(status.durability())},
               {"owners", OfOwners(outlooks)}};
  if (!report.summary.empty()) AddJobs(report, line);
  if (view.has_value()) AddFleet(*view, line);
  return LineOf(line);
}

}  // namespace fanmill::cli
