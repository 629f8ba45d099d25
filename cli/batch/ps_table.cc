#include "cli/batch/ps_table.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "lib/core/duration_text.h"
#include "lib/core/items_text.h"
#include "lib/core/names.h"
#include "lib/core/printable.h"
#include "lib/details/causes.h"

namespace fanmill::cli {
namespace {

constexpr size_t kPsHostBytesMax = 64;
constexpr size_t kPsValueBytesMax = 200;

std::string TaskName(uint32_t batch, uint64_t number) { return absl::StrCat(batch, ".", number); }

Duration TimeOf(const pb::ActiveTask& task) { return Micros(static_cast<int64_t>(task.age_us())); }

std::string ValueCell(const pb::ActiveTask& task) {
  const std::string values = absl::StrJoin(task.values(), " ");
  return Printable(task.values_cut() ? values + "..." : values, kPsValueBytesMax);
}

const char* IdleStateName(const IdleTask& task) {
  if (task.failure.has_value() && task.failure->status == pb::CANCELLED) return "cancelled";
  constexpr const char* kNames[] = {"waiting", "ok", "failed", "cancelled", "stopping"};
  return kNames[task.state];
}

std::string IdleStateText(const IdleTask& task, bool is_wide) {
  if (!task.failure.has_value() || task.failure->status == pb::CANCELLED) {
    return IdleStateName(task);
  }
  const std::string items = is_wide ? Printable(task.failure->items, kPsValueBytesMax) : "";
  return "failed: " + WhyFailed(StatusName(task.failure->status), task.failure->code) +
         (items.empty() ? "" : " (with " + items + ")");
}

void AppendJsonLine(nlohmann::ordered_json object, const std::string& items, std::string& lines) {
  if (!items.empty()) object["items"] = ParseItems(items);
  lines += object.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
  lines += '\n';
}

}  // namespace

std::string TaskTable(const TaskList& list, bool is_wide) {
  int task_width = 6;
  int host_width = 4;
  int items_width = 0;
  const auto widen = [](int& width, const std::string& cell) {
    width = std::max(width, static_cast<int>(cell.size()));
  };
  for (const pb::ActiveTask& task : list.running) {
    widen(task_width, TaskName(task.batch(), task.number()));
    widen(host_width, Printable(task.host(), kPsHostBytesMax));
    if (is_wide) widen(items_width, Printable(task.items(), kPsValueBytesMax));
  }
  for (const auto& [position, task] : list.idle) {
    widen(task_width, TaskName(list.batch, task.number));
  }
  const auto items_cell = [items_width](const std::string& items) {
    if (items_width == 0) return std::string();
    return absl::StrFormat("%-*s  ", std::max(items_width, 5),
                           items.empty() ? "-" : Printable(items, kPsValueBytesMax));
  };
  std::string table = absl::StrFormat("%*s  %-*s  SLOT      TIME  ATTEMPT  %sVALUE\n", task_width,
                                      "TASK", host_width, "HOST", items_cell("ITEMS"));
  for (const pb::ActiveTask& task : list.running) {
    absl::StrAppendFormat(
        &table, "%*s  %-*s  %4u  %8s  %7u  %s\n", task_width, TaskName(task.batch(), task.number()),
        host_width, Printable(task.host(), kPsHostBytesMax), task.slot(), ClockText(TimeOf(task)),
        task.attempt(), items_cell(task.items()) + ValueCell(task));
  }
  for (const auto& [position, task] : list.idle) {
    absl::StrAppendFormat(&table, "%*s  %s\n", task_width, TaskName(list.batch, task.number),
                          IdleStateText(task, is_wide));
  }
  return table;
}

std::string TaskJsonLines(const TaskList& list) {
  std::string lines;
  for (const pb::ActiveTask& task : list.running) {
    AppendJsonLine({{"batch", task.batch()},
                    {"task", task.number()},
                    {"state", "running"},
                    {"host", task.host()},
                    {"worker", task.worker()},
                    {"slot", task.slot()},
                    {"run_s", InSeconds(TimeOf(task))},
                    {"attempt", task.attempt()},
                    {"values", task.values()},
                    {"values_cut", task.values_cut()}},
                   task.items(), lines);
  }
  for (const auto& [position, task] : list.idle) {
    nlohmann::ordered_json object = {
        {"batch", list.batch}, {"task", task.number}, {"state", IdleStateName(task)}};
    if (task.failure.has_value()) {
      object["status"] = StatusName(task.failure->status);
      object["code"] = task.failure->code;
    }
    AppendJsonLine(object, task.failure.has_value() ? task.failure->items : "", lines);
  }
  return lines;
}

}  // namespace fanmill::cli
