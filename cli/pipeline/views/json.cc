// The JSON forms of status.h and report.h.
#include <nlohmann/json.hpp>

#include "cli/pipeline/views/phrases.h"
#include "cli/pipeline/views/report.h"

namespace fanmill::pipeline {
namespace {

using namespace views;  // NOLINT(google-build-using-namespace)
using Json = nlohmann::ordered_json;

Json OrNull(bool is_known, const Json& value) { return is_known ? value : Json(); }

Json CommonFields(const Summary& summary) {
  Json stages = Json::array();
  for (const StageSummary& stage : summary.stages()) {
    stages.push_back({{"name", stage.name()},
                      {"tasks", OrNull(stage.has_tasks(), stage.tasks())},
                      {"reused", stage.reused()},
                      {"ok", stage.ok()},
                      {"failed", stage.failed()},
                      {"skipped", stage.skipped()},
                      {"sent", stage.sent()},
                      {"waiting", stage.waiting()},
                      {"batches", stage.batches()},
                      {"obstacle", OrNull(!stage.obstacle().empty(), stage.obstacle())},
                      {"start_s", OrNull(stage.end_us() > 0, ToSeconds(stage.start_us()))},
                      {"end_s", OrNull(stage.end_us() > 0, ToSeconds(stage.end_us()))},
                      {"work_s", ToSeconds(stage.work_us())}});
  }
  return {{"state", StateName(summary)},
          {"elapsed_s", ToSeconds(summary.elapsed_us())},
          {"expected_s", OrNull(summary.has_expected_us(), ToSeconds(summary.expected_us()))},
          {"stages", stages}};
}

std::string JsonLine(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace

std::string StatusJson(const Summary& summary) {
  Json json = CommonFields(summary);
  json["pid"] = OrNull(summary.pid() != 0, summary.pid());
  json["host"] = summary.host();
  json["file"] = summary.file();
  json["left_s"] = OrNull(summary.state() == Summary::RUNNING, ToSeconds(summary.left_us()));
  json["halted"] = OrNull(summary.has_halted(), summary.halted().why());
  Json& failures = json["failures"] = Json::array();
  for (const auto& failure : summary.failures()) {
    failures.push_back({{"id", failure.id()},
                        {"cause", failure.cause()},
                        {"log", OrNull(!failure.log().empty(), failure.log())}});
  }
  return JsonLine(json);
}

std::string ReportJson(const Summary& summary) {
  Json json = CommonFields(summary);
  json["critical_path_s"] = ToSeconds(summary.critical_path_us());
  json["work_s"] = ToSeconds(summary.work_us());
  json["slots"] = summary.slots();
  const v1::FileBytes& bytes = summary.transfers().bytes();
  json["file_bytes"] = OrNull(summary.has_transfers(), {{"fetched", bytes.fetched()},
                                                        {"cached", bytes.cached()},
                                                        {"in_place", bytes.in_place()},
                                                        {"returned", bytes.returned()},
                                                        {"from_peers", bytes.from_peers()}});
  json["link_bound_stages"] = OrNull(summary.has_transfers(), summary.transfers().link_bound());
  json["bound_s"] = BoundSeconds(summary);
  Json& chain = json["chain"] = Json::array();
  for (const Link& link : summary.chain()) {
    const bool has_stage = link.stage() < static_cast<uint32_t>(summary.stages_size());
    chain.push_back({{"id", link.id()},
                     {"stage", has_stage ? Json(summary.stages(link.stage()).name()) : Json()},
                     {"start_s", ToSeconds(link.start_us())},
                     {"waited_s", ToSeconds(link.waited_us())},
                     {"run_s", ToSeconds(link.run_us())},
                     {"overhead_s", ToSeconds(link.overhead_us())}});
  }
  return JsonLine(json);
}

}  // namespace fanmill::pipeline
