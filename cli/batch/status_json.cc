#include "cli/batch/status_json.h"

#include <cmath>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "cli/batch/tables.h"
#include "lib/core/names.h"
#include "lib/report/timing_report.h"

namespace fanmill::cli {
namespace {

using Json = nlohmann::ordered_json;

// Returns "no_worker" for WAIT_NO_WORKER, and so on, but nothing for WAIT_NONE.
std::string WaitKindName(pb::WaitKind kind) {
  const std::string name = absl::AsciiStrToLower(pb::WaitKind_Name(kind));
  return kind == pb::WAIT_NONE ? "" : name.substr(name.find('_') + 1);
}

void AddOutlook(const Outlook& outlook, Json& json) {
  const auto rounded = [](double number) { return std::round(number * 10) / 10; };
  const std::optional<dashboard::TimeLeft>& left = outlook.left;
  json["slots"] = outlook.slots.has_value() ? Json(*outlook.slots) : Json();
  json["left_s"] = left.has_value() ? Json(rounded(left->likely)) : Json();
  json["left_least_s"] = left.has_value() ? Json(rounded(left->least)) : Json();
  json["left_most_s"] = left.has_value() ? Json(rounded(left->most)) : Json();
  json["tasks_per_s"] = outlook.tasks_per_s > 0 ? Json(outlook.tasks_per_s) : Json();
}

Json OfBatch(const client::BatchStatus& status, const Outlooks& outlooks) {
  const pb::BatchProgress& batch = status.progress;
  const uint64_t submitted = batch.submitted_unix_us();
  Json json = {{"batch", batch.batch()},
               {"name", batch.name()},
               {"phase", PhaseName(status.phase)},
               {"ended", status.ended()},
               {"handler", batch.handler()},
               {"tasks", batch.tasks()},
               {"sealed", batch.sealed()},
               {"ok", batch.ok()},
               {"failed", batch.failed()},
               {"lost", batch.lost()},
               {"cancelled", batch.cancelled_tasks()},
               {"out", batch.outstanding()},
               {"retried", batch.retried()},
               {"age_s", InSeconds(batch.age_us())},
               {"waiting", batch.waiting()},
               {"results_dropped", batch.results_dropped()},
               {"set_aside", batch.set_aside()},
               {"waiting_kind", WaitKindName(client::WaitKindOf(batch))},
               {"owner", batch.owner()},
               {"submitted_unix_s", submitted > 0 ? Json(InSeconds(submitted)) : Json()},
               {"retry_of", batch.retry_of() > 0 ? Json(batch.retry_of()) : Json()},
               {"paused", batch.paused() && !status.ended()},
               {"halted", batch.halted().why()}};
  AddOutlook(outlooks.Of(batch.batch()), json);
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

Json OfMember(const pb::CommandReply& status, const pb::Member& member) {
  return {{"role", RoleName(member.role())},
          {"number", member.number()},
          {"name", member.name()},
          {"host", member.host()},
          {"pid", member.pid()},
          {"state", StateOf(member)},
          {"slots", member.slots()},
          {"running", member.running()},
          {"silent_s", InSeconds(member.silent_us())},
          {"waiting", client::WhyJoining(status, member)},
          {"draining", member.draining()},
          {"via", member.via()},
          {"end", EndOf(member)},
          {"death", member.death()}};
}

void AddSlurm(const std::string& text, const fleet::SlurmReport& report, Json& line) {
  line["slurm"] = text;
  Json& jobs = line["slurm_jobs"] = Json::array();
  for (const fleet::ReportedJob& job : report.jobs) {
    jobs.push_back(
        {{"job", job.id}, {"state", job.state}, {"node", job.node}, {"reason", job.reason}});
  }
  Json& problems = line["slurm_problems"] = Json::array();
  for (const fleet::SlurmProblem& problem : report.problems) {
    problems.push_back({{"cause", problem.cause}, {"text", problem.text}, {"fix", problem.fix}});
  }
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
  Json& problems = line["problems"] = Json::array();
  for (const fleet::FleetProblem& problem : view.problems) {
    problems.push_back({{"cause", problem.cause}, {"text", problem.text}, {"fix", problem.fix}});
  }
  line["supervisor"] = view.supervisor;
}

std::string LineOf(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace

std::string BatchLines(const std::vector<client::BatchStatus>& batches, const Outlooks& outlooks,
                       const std::vector<FailureCause>* causes) {
  std::string lines;
  for (const client::BatchStatus& batch : batches) {
    Json line = OfBatch(batch, outlooks);
    if (causes != nullptr) line["failures"] = OfCauses(*causes);
    lines += LineOf(line);
  }
  return lines;
}

std::string StatusLine(const pb::CommandReply& status, const Outlooks& outlooks,
                       const std::string& slurm, const fleet::SlurmReport& report,
                       const std::optional<fleet::FleetView>& view) {
  Json members = Json::array();
  Json batches = Json::array();
  for (const pb::Member& member : status.members()) members.push_back(OfMember(status, member));
  for (const auto& batch : client::BatchesOf(status)) batches.push_back(OfBatch(batch, outlooks));
  Json line = {{"members", members},
               {"batches", batches},
               {"durability", DurabilityName(status.durability())}};
  if (!slurm.empty()) AddSlurm(slurm, report, line);
  if (view.has_value()) AddFleet(*view, line);
  return LineOf(line);
}

}  // namespace fanmill::cli
