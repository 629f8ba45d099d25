// The JSON forms of status.h and report.h.
#include <nlohmann/json.hpp>

#include "pipeline/views/cause.h"
#include "pipeline/views/phrases.h"
#include "pipeline/views/report.h"
#include "pipeline/views/requests.h"
#include "pipeline/views/run_facts.h"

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
                      {"work_s", ToSeconds(stage.work_us())},
                      {"accepted", stage.accepted()}});
  }
  return {{"state", StateName(summary)},
          {"elapsed_s", ToSeconds(summary.elapsed_us())},
          {"expected_s", OrNull(summary.has_expected_us(), ToSeconds(summary.expected_us()))},
          {"stages", stages}};
}

Json CostFields(const StageSummary& stage) {
  const StageCosts& costs = stage.costs();
  Json points = Json::array();
  for (const Point& point : costs.points()) {
    points.push_back(
        {{"id", point.id()},
         {"bytes", OrNull(point.has_bytes(), point.bytes())},
         {"run_s", ToSeconds(point.run_us())},
         {"expected_s", OrNull(point.has_expected_us(), ToSeconds(point.expected_us()))},
         {"peak_memory_bytes", OrNull(point.peak_bytes() > 0, point.peak_bytes())},
         {"odd", point.is_odd()},
         {"failed", point.has_failed()}});
  }
  const std::optional<double> used = UsedCpus(stage);
  return {{"expected_work_s",
           OrNull(costs.has_expected_work_us(), ToSeconds(costs.expected_work_us()))},
          {"cpus", OrNull(stage.has_costs(), RequestedCpus(stage))},
          {"cpus_used", used ? Json(*used) : Json()},
          {"memory_bytes", OrNull(costs.memory_bytes() > 0, costs.memory_bytes())},
          {"peak_memory_bytes", OrNull(costs.peak_bytes() > 0, costs.peak_bytes())},
          {"points", points}};
}

Json CauseFields(const views::Cause& cause) {
  return {{"kind", cause.kind},
          {"stage", cause.stage != nullptr ? Json(cause.stage->name()) : Json()},
          {"text", cause.text}};
}

Json ReportFields(const Summary& summary) {
  Json json = CommonFields(summary);
  json["critical_path_s"] = ToSeconds(summary.critical_path_us());
  json["work_s"] = ToSeconds(summary.work_us());
  json["slots"] = summary.slots();
  const v1::FileBytes& bytes = summary.transfers().bytes();
  json["file_bytes"] = OrNull(summary.has_transfers(), {{"fetched", bytes.fetched()},
                                                        {"cached", bytes.cached()},
                                                        {"in_place", bytes.in_place()},
                                                        {"returned", bytes.returned()},
                                                        {"from_peers", bytes.from_peers()},
                                                        {"from_remote", bytes.from_remote()},
                                                        {"to_remote", bytes.to_remote()}});
  json["link_bound_stages"] = OrNull(summary.has_transfers(), summary.transfers().link_bound());
  const std::vector<Finding> findings = FindingsOf(summary);
  const std::optional<LinkWait> deciding = DecidingLink(findings, ToSeconds(summary.elapsed_us()));
  json["deciding_link"] = deciding ? Json(LinkName(deciding->kind)) : Json();
  json["submitter_link_s"] = OrNull(summary.has_own_link(), ToSeconds(summary.own_link().us()));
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
  for (int i = 0; i < summary.stages_size(); ++i)
    json["stages"][i].update(CostFields(summary.stages(i)));
  json["started_unix_s"] = ToSeconds(summary.began_unix_us());
  json["replayed_s"] = OrNull(summary.replayed_us() > 0, ToSeconds(summary.replayed_us()));
  json["cause"] = HasTimes(summary) ? CauseFields(MainCause(summary)) : Json();
  json["findings"] = FindingsJson<Json>(findings);
  const double first_s = ToSeconds(summary.first().expected_us());
  json["first_expected_s"] = OrNull(first_s > 0, first_s);
  Json& advice = json["advice"] = Json::array();
  for (const auto& [stage, key, line, text] : AdviceFor(summary))
    advice.push_back({{"stage", stage->name()}, {"key", key}, {"line", line}, {"text", text}});
  json["set"] = summary.asked().assignments();
  return json;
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
  json["set"] = summary.asked().assignments();
  return JsonLine(json);
}

std::string ReportJson(const Summary& last, const Summary* earlier) {
  Json json = ReportFields(last);
  json["earlier"] = earlier != nullptr ? ReportFields(*earlier) : Json();
  return JsonLine(json);
}

}  // namespace fanmill::pipeline
