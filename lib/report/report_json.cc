// The report for programs. Fields are added, never renamed or removed, within one schema.
#include <nlohmann/json.hpp>

#include "lib/core/printable.h"
#include "lib/report/needs_use.h"
#include "lib/report/timing_report.h"

namespace fanmill {
namespace {

using Json = nlohmann::ordered_json;

constexpr const char* kSchema = "fanmill.report/1";
constexpr size_t kNameBytes = 255;

template <class Value>
Json OrNull(const std::optional<Value>& value) {
  return value.has_value() ? Json(*value) : Json(nullptr);
}

Json SecondsOrNull(const std::optional<uint64_t>& us) {
  return us.has_value() ? Json(InSeconds(*us)) : Json(nullptr);
}

Json LostJson(const TimingReport& report, const LostTime& lost) {
  Json json = Json::object();
  for (size_t i = 0; i < kCauses; ++i) {
    if (!report.Lists(static_cast<Cause>(i))) continue;
    json[std::string(CauseName(static_cast<Cause>(i)))] = InSeconds(lost[i]);
  }
  return json;
}

// Before the end no slot has told what it offered.
Json Capacity(bool ended, uint64_t us) { return ended ? Json(InSeconds(us)) : Json(nullptr); }

Json WorkerJson(const TimingReport& report, const WorkerTiming& worker) {
  Json json{{"number", worker.number},
            {"name", Printable(worker.name, kNameBytes)},
            {"slots", worker.slots},
            {"tasks", worker.tasks},
            {"run_s", InSeconds(worker.run_us)},
            {"capacity_s", Capacity(report.ended, worker.capacity_us)},
            {"lost", LostJson(report, worker.lost_us)}};
  if (!report.has_files) return json;
  json["file_bytes"] = {{"fetched", worker.file_bytes.fetched()},
                        {"cached", worker.file_bytes.cached()},
                        {"in_place", worker.file_bytes.in_place()},
                        {"returned", worker.file_bytes.returned()},
                        {"from_peers", worker.file_bytes.from_peers()},
                        {"from_remote", worker.file_bytes.from_remote()},
                        {"to_remote", worker.file_bytes.to_remote()}};
  json["link_s"] = InSeconds(worker.file_bytes.link_us());
  json["remote_s"] = InSeconds(worker.file_bytes.remote_us());
  return json;
}

Json TextOrNull(const std::string& text) {
  return text.empty() ? Json(nullptr) : Json(Printable(text, kNameBytes));
}

void AddUsage(const TimingReport& report, Json& json) {
  for (const char* key : {"cpu_s", "cpu_ratio", "peak_memory"}) json[key] = nullptr;
  if (const auto& cpu = report.cpu; cpu.has_value()) {
    json["cpu_s"] = InSeconds(cpu->us);
    if (cpu->run_us > 0) json["cpu_ratio"] = InSeconds(cpu->us) / InSeconds(cpu->run_us);
  }
  if (const auto& memory = report.memory; memory.has_value()) {
    json["peak_memory"] = {{"tasks", memory->tasks},
                           {"median_bytes", memory->median_bytes},
                           {"largest_bytes", memory->largest_bytes},
                           {"largest_task", OrNull(memory->largest_number)}};
  }
}

Json PartsJson(const char* key, const std::vector<NamedTime>& parts) {
  Json json = Json::array();
  for (const NamedTime& part : parts) {
    json.push_back({{key, TextOrNull(part.name)}, {"lost_s", InSeconds(part.us)}});
  }
  return json;
}

void AddSharing(const TimingReport& report, Json& json) {
  json["cancel_reason"] = TextOrNull(report.cancel_reason);
  json["cpus"] = report.cpus;
  json["task_run_s"] = InSeconds(report.task_run_us);
  const uint64_t memory_bytes = report.needs.memory_bytes();
  json["memory_bytes"] = memory_bytes == 0 ? Json(nullptr) : Json(memory_bytes);
  json["memory_retries"] = report.memory_retries;
  json["smaller_needs"] = TextOrNull(NeedsUseOf(report).options);
  json["other_owners"] = PartsJson("owner", report.other_owners);
  json["scarce"] = PartsJson("resource", report.scarce);
}

Json AdviceJson(const std::optional<OrderAdvice>& advice) {
  if (!advice.has_value()) return nullptr;
  return Json{{"elapsed_s", InSeconds(advice->elapsed_us)},
              {"option", advice->first_option.empty() ? Json(advice->option) : Json(nullptr)}};
}

}  // namespace

std::string ToJson(const TimingReport& report) {
  Json json = {{"schema", kSchema},
               {"batch", report.batch},
               {"complete", report.complete},
               {"missing", Json::array()},
               {"durability", report.durability},
               {"tasks", report.tasks},
               {"ok", report.ok},
               {"failed", report.failed},
               {"cancelled", report.cancelled},
               {"slots", OrNull(report.slots)},
               {"workers", report.per_worker.size()}};
  for (const std::string& name : report.missing) {
    json["missing"].push_back(Printable(name, kNameBytes));
  }
  json["elapsed_s"] = InSeconds(report.elapsed_us);
  json["expected_s"] = SecondsOrNull(report.expected_us);
  json["run_s"] = InSeconds(report.run_us);
  json["capacity_s"] = Capacity(report.ended, report.capacity_us);
  json["lower_bound_s"] = SecondsOrNull(report.lower_bound_us);
  json["bound_ratio"] = OrNull(report.bound_ratio);
  json["efficiency"] = OrNull(report.efficiency);
  json["speedup"] = OrNull(report.speedup);
  json["cost_ratio"] = OrNull(report.cost_ratio);
  json["lost"] = LostJson(report, report.lost_us);
  json["per_worker"] = Json::array();
  for (const WorkerTiming& worker : report.per_worker) {
    json["per_worker"].push_back(WorkerJson(report, worker));
  }
  json["task_seconds"] = Json::object();
  for (const auto& [name, us] : report.task_us) json["task_seconds"][name] = InSeconds(us);
  json["owner"] = TextOrNull(report.owner);
  json["retry_of"] = report.retry_of == 0 ? Json(nullptr) : Json(report.retry_of);
  json["halted"] = TextOrNull(report.halted);
  AddUsage(report, json);
  json["longest_first"] = AdviceJson(report.advice);
  AddSharing(report, json);
  if (report.has_files) {
    json["is_link_bound"] = report.IsLinkBound();
    json["deciding_link"] = report.link ? Json(LinkName(report.link->kind)) : Json(nullptr);
  }
  json["findings"] = FindingsJson<Json>(report.findings);
  return json.dump(2) + "\n";
}

}  // namespace fanmill
