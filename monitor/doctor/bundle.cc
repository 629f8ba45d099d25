#include "monitor/doctor/bundle.h"

#include <sys/utsname.h>

#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "lib/core/names.h"
#include "lib/net/knock.h"
#include "lib/os/process.h"
#include "lib/report/batch_counts.h"
#include "monitor/doctor/parts.h"

namespace fanmill::cli {
namespace {

using Json = nlohmann::ordered_json;

Json LimitJson(const pb::Limit& limit) {
  return {{"used", limit.used()}, {"max", limit.max()}, {"cgroup", limit.cgroup()}};
}

Json HealthJson(const pb::Health& health) {
  const pb::DiskHealth& disk = health.disk();
  Json json = {{"libzmq", health.libzmq()},
               {"unix_us", health.unix_us()},
               {"deaf", health.deaf()},
               {"files", LimitJson(health.files())},
               {"processes", LimitJson(health.processes())},
               {"disk",
                {{"folder", disk.folder()},
                 {"remote", disk.remote()},
                 {"free_bytes", disk.free_bytes()},
                 {"write_error", disk.write_error()},
                 {"sync_us", disk.sync_us()},
                 {"hangs", disk.hangs()}}}};
  for (const pb::Link& link : health.links()) json["links"][link.channel()] = link.endpoint();
  for (const pb::DroppedFrames& dropped : health.dropped()) {
    json["dropped"].push_back({{"channel", dropped.channel()},
                               {"reason", dropped.reason()},
                               {"count", dropped.count()},
                               {"age_us", dropped.age_us()}});
  }
  for (const pb::Counter& counter : health.counters())
    json["counters"][counter.name()] = counter.count();
  return json;
}

Json PartJson(const Part& part, const doctor::Evidence& evidence) {
  const pb::Member& member = part.member;
  Json json = {{"role", RoleName(member.role())},
               {"number", member.number()},
               {"name", member.name()},
               {"host", member.host()},
               {"via", member.via()},
               {"version", member.version()},
               {"slots", member.slots()},
               {"running", member.running()},
               {"ready", member.ready()},
               {"gone", member.gone()},
               {"draining", member.draining()},
               {"silent_us", member.silent_us()}};
  if (part.IsWorker() && evidence.probes.contains(member.incarnation())) {
    const pb::ProbeReply& probe = evidence.ProbeOf(member.incarnation());
    json["round_trips_us"] = {
        {"lease", probe.lease_us()}, {"lane", probe.lane_us()}, {"ring", probe.ring_us()}};
  }
  if (part.health.has_value()) json["health"] = HealthJson(*part.health);
  return json;
}

Json BatchJson(const pb::BatchProgress& batch) {
  const BatchCounts counts = CountsOf(batch);
  return {{"batch", batch.batch()},
          {"tasks", counts.tasks},
          {"sealed", batch.sealed()},
          {"started", batch.started()},
          {"closed", batch.closed()},
          {"cancelled", batch.cancelled()},
          {"ok", counts.ok},
          {"failed", counts.failed},
          {"out", batch.outstanding()},
          {"retried", batch.retried()},
          {"age_us", batch.age_us()}};
}

}  // namespace

std::string BundleText(const Findings& findings, const doctor::Evidence& evidence) {
  utsname system = {};
  uname(&system);
  Json json = findings.ToJson();
  json["version"] = Version();
  json["libzmq"] = LibzmqVersion();
  json["system"] = absl::StrCat(system.sysname, " ", system.release, " ", system.machine);
  if (evidence.status.done()) {
    json["durability"] = DurabilityName(evidence.status.durability());
    for (const Part& part : PartsOf(evidence)) json["parts"].push_back(PartJson(part, evidence));
    for (const pb::BatchProgress& batch : evidence.status.batches())
      json["batches"].push_back(BatchJson(batch));
  }
  return json.dump(1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace fanmill::cli
