#include "cli/status_json.h"

#include <nlohmann/json.hpp>

#include "cli/tables.h"

namespace fanmill::cli {
namespace {

using Json = nlohmann::ordered_json;

double InSeconds(Duration duration) { return static_cast<double>(duration.count()) / 1e6; }

Json OfBatch(const client::BatchStatus& batch) {
  return {{"batch", batch.batch},         {"name", batch.name},
          {"phase", batch.phase},         {"ended", batch.ended},
          {"handler", batch.handler},     {"tasks", batch.tasks},
          {"sealed", batch.sealed},       {"ok", batch.ok},
          {"failed", batch.failed},       {"lost", batch.lost},
          {"cancelled", batch.cancelled}, {"out", batch.outstanding},
          {"retried", batch.retried},     {"age_s", InSeconds(batch.age)},
          {"waiting", batch.waiting},     {"results_dropped", batch.results_dropped},
          {"set_aside", batch.set_aside}};
}

Json OfMember(const client::MemberStatus& member) {
  return {{"role", member.role},
          {"number", member.number},
          {"name", member.name},
          {"host", member.host},
          {"pid", member.pid},
          {"state", StateOf(member)},
          {"slots", member.slots},
          {"running", member.running},
          {"silent_s", InSeconds(member.silent)},
          {"waiting", member.waiting},
          {"draining", member.draining},
          {"via", member.via}};
}

std::string LineOf(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace

std::string BatchLines(const client::ClusterStatus& status) {
  std::string lines;
  for (const client::BatchStatus& batch : status.batches) lines += LineOf(OfBatch(batch));
  return lines;
}

std::string StatusLine(const client::ClusterStatus& status, const std::string& slurm) {
  Json members = Json::array();
  Json batches = Json::array();
  for (const client::MemberStatus& member : status.members) members.push_back(OfMember(member));
  for (const client::BatchStatus& batch : status.batches) batches.push_back(OfBatch(batch));
  Json line = {{"members", members}, {"batches", batches}, {"durability", status.durability}};
  if (!slurm.empty()) line["slurm"] = slurm;
  return LineOf(line);
}

}  // namespace fanmill::cli
