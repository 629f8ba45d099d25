#include "cli/batch/status_json.h"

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

Json OfBatch(const client::BatchStatus& status) {
  const pb::BatchProgress& batch = status.progress;
  return {{"batch", batch.batch()},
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
          {"waiting_kind", WaitKindName(client::WaitKindOf(batch))}};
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

std::string BatchLines(const pb::CommandReply& status, const std::vector<FailureCause>* causes) {
  std::string lines;
  for (const client::BatchStatus& batch : client::BatchesOf(status)) {
    Json line = OfBatch(batch);
    if (causes != nullptr) line["failures"] = OfCauses(*causes);
    lines += LineOf(line);
  }
  return lines;
}

std::string StatusLine(const pb::CommandReply& status, const std::string& slurm,
                       const fleet::SlurmReport& report,
                       const std::optional<fleet::FleetView>& view) {
  Json members = Json::array();
  Json batches = Json::array();
  for (const pb::Member& member : status.members()) members.push_back(OfMember(status, member));
  for (const auto& batch : client::BatchesOf(status)) batches.push_back(OfBatch(batch));
  Json line = {{"members", members},
               {"batches", batches},
               {"durability", DurabilityName(status.durability())}};
  if (!slurm.empty()) AddSlurm(slurm, report, line);
  if (view.has_value()) AddFleet(*view, line);
  return LineOf(line);
}

}  // namespace fanmill::cli
