#include "fleet/up_plan.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "fleet/jobs/job_plan.h"
#include "fleet/journal_place.h"
#include "lib/command/shell_quote.h"

namespace fanmill::cli {
namespace {

// Both are known only when the cluster starts.
constexpr char kProgramOnHost[] = "fanmill-worker";
constexpr char kFolderOnHost[] = "CLUSTER";

struct PlannedPart {
  std::string host;  // empty: this machine
  fleet::Part part;
};

// In the order of their start.
std::vector<PlannedPart> PartsOf(const fleet::Plan& plan, const std::vector<fleet::Host>& hosts) {
  std::vector<PlannedPart> parts = {{"", fleet::ControllerOf(plan, plan.state + "/address")}};
  if (!plan.door.empty()) parts.push_back({"", fleet::DoorOf(plan)});
  for (fleet::Part& role : fleet::RolesOf(plan, plan.listen))
    parts.push_back({"", std::move(role)});
  for (uint32_t number = 1; number <= plan.workers; ++number) {
    parts.push_back({"", fleet::WorkerOf(plan, plan.listen, number)});
  }
  if (plan.scheduler.has_value()) parts.push_back({"", fleet::AllocateOf(plan, plan.listen)});
  for (const fleet::Host& host : hosts) {
    fleet::Part worker =
        fleet::WorkerOn(host, kProgramOnHost, absl::StrCat(kFolderOnHost, "/", host.name),
                        plan.door.empty() ? plan.listen : plan.door);
    worker.argv = fleet::WithSettings(std::move(worker.argv), host.worker);
    parts.push_back({host.name, std::move(worker)});
  }
  return parts;
}

std::string ToText(const std::vector<PlannedPart>& parts) {
  std::string text;
  for (const PlannedPart& each : parts) {
    const std::string command = ShellQuote(each.part.argv);
    absl::StrAppend(
        &text, each.host.empty() ? command : ShellQuote({"ssh", "--", each.host, command}), "\n");
  }
  return text;
}

std::string ToJson(const std::vector<PlannedPart>& parts) {
  nlohmann::ordered_json list = nlohmann::ordered_json::array();
  for (const PlannedPart& each : parts) {
    nlohmann::ordered_json part = {{"name", each.part.name}, {"argv", each.part.argv}};
    if (!each.host.empty()) part["host"] = each.host;
    list.push_back(std::move(part));
  }
  return list.dump(2, ' ', false, nlohmann::ordered_json::error_handler_t::replace) + "\n";
}

}  // namespace

fleet::Request RememberedRequest(const std::string& state) {
  return {fleet::RecordedSettings(state), fleet::RecordedHosts(state), fleet::RecordedJobs(state)};
}

fleet::Plan RecordedPlan(const fleet::ClusterRecord& record,
                         const fleet::ClusterSettings& settings) {
  const client::Options client = fleet::RecordedClient(record.state());
  fleet::Plan plan;
  fleet::Apply(settings, plan);
  // A lower --workers stops no worker, and all of them divide the memory.
  const auto workers = std::ranges::count_if(record.processes(), &fleet::RecordedProcess::IsWorker);
  plan.workers = std::max(plan.workers, static_cast<uint32_t>(workers));
  for (const fleet::RecordedProcess& process : record.processes()) plan.KeepCpusOf(process.name);
  for (const std::string& name : settings.drained) plan.KeepCpusOf(name);
  plan.state = record.state();
  plan.journals = fleet::LocalJournals(record.state(), record.Id().value_or(""));
  plan.listen = client.controller;
  plan.log_folder = record.LogFolder();
  plan.key_file = client.key_file;
  if (const auto jobs = fleet::RecordedJobs(record.state())) plan.scheduler = jobs->kind;
  return plan;
}

std::string PlanText(const fleet::Plan& plan, const std::vector<fleet::Host>& hosts, bool json) {
  const std::vector<PlannedPart> parts = PartsOf(plan, hosts);
  return json ? ToJson(parts) : ToText(parts);
}

}  // namespace fanmill::cli
