#include "cli/fleet/plan_text.h"

#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "lib/command/shell_quote.h"

namespace fanmill::cli {
namespace {

// Both are known only when the cluster starts.
constexpr char kProgramOnHost[] = "fanmill-worker";
constexpr char kFolderOnHost[] = "CLUSTER";

}  // namespace

std::vector<PlannedPart> PartsOf(const fleet::Plan& plan, const std::vector<fleet::Host>& hosts) {
  std::vector<PlannedPart> parts = {{"", fleet::ControllerOf(plan, plan.state + "/address")}};
  for (fleet::Part& role : fleet::RolesOf(plan, plan.listen))
    parts.push_back({"", std::move(role)});
  for (uint32_t number = 1; number <= plan.workers; ++number) {
    parts.push_back({"", fleet::WorkerOf(plan, plan.listen, number)});
  }
  if (plan.allocates) parts.push_back({"", fleet::AllocateOf(plan, plan.listen)});
  for (const fleet::Host& host : hosts) {
    fleet::Part worker = fleet::WorkerOn(host, kProgramOnHost,
                                         absl::StrCat(kFolderOnHost, "/", host.name), plan.listen);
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

}  // namespace fanmill::cli
