#include "batch/output/task_json.h"

#include <cstddef>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "lib/core/duration_text.h"
#include "lib/core/items_text.h"
#include "lib/core/names.h"
#include "lib/core/printable.h"
#include "lib/details/line_pattern.h"

namespace fanmill::cli {
namespace {

using Json = nlohmann::ordered_json;

std::string Dump(const Json& json) {
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

Json ValuesJson(const std::string& payload, const TaskWords& words) {
  std::vector<std::string> values = words.ValuesOf(payload);
  if (words.names.empty() || words.names.size() < values.size()) return Json(std::move(values));
  Json named = Json::object();
  for (size_t i = 0; i < values.size(); ++i) named[words.names[i]] = values[i];
  return named;
}

}  // namespace

std::string JsonHead(const client::Result& result, const std::string* payload,
                     const TaskWords& words) {
  Json line;
  line["task"] = words.NumberOf(result.task);
  if (payload != nullptr) line["values"] = ValuesJson(*payload, words);
  line["status"] = StatusName(result.status);
  line["code"] = result.code;
  line["run_s"] = InSeconds(result.run);
  line["worker"] = result.worker;
  if (std::string host = words.HostOf(result); !host.empty()) line["host"] = host;
  line["attempt"] = result.attempt;
  if (result.slot != 0) {
    line["slot"] = result.slot;
    line["start_unix_s"] = InSeconds(result.start);
    // A sink of an older version sends no start since the batch's START.
    if (result.began > Duration{0}) line["began_s"] = InSeconds(result.began);
  }
  if (result.expected > Duration{0}) line["expected_s"] = InSeconds(result.expected);
  if (result.cpu > Duration{0}) line["cpu_s"] = InSeconds(result.cpu);
  if (result.peak_bytes > 0) line["peak_memory_bytes"] = result.peak_bytes;
  if (!result.items.empty()) line["items"] = ParseItems(result.items);
  if (!result.error_line.empty()) {
    const LinePattern pattern(result.error_line);
    line["error_line"] = pattern.Text();
    line["error_pattern"] = pattern.Placeholders();
  }
  if (!result.value.empty()) line["value"] = result.value;
  std::string text = Dump(line);
  text.pop_back();
  return text;
}

std::string JsonString::Take(std::string_view text) {
  is_exact_ = is_exact_ && IsUtf8(text);
  const std::string quoted = Dump(Json(std::string(text)));
  return quoted.substr(1, quoted.size() - 2);  // without its quotes
}

std::string JsonString::Next(std::string_view piece) {
  cut_.append(piece);
  const size_t cut = CutCharacterBytes(cut_);
  std::string text = Take(std::string_view(cut_).substr(0, cut_.size() - cut));
  cut_.erase(0, cut_.size() - cut);
  return text;
}

std::string JsonString::End() {
  const std::string text = Take(cut_) + "\"";
  cut_.clear();
  return text;
}

}  // namespace fanmill::cli
