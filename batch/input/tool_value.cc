#include "batch/input/tool_value.h"

#include <nlohmann/json.hpp>
#include <set>

#include "absl/strings/str_cat.h"
#include "lib/core/printable.h"

namespace fanmill::cli {

absl::Status CheckKeys(const std::vector<std::string>& names) {
  std::set<std::string_view> seen;
  for (const std::string& name : names) {
    if (seen.insert(name).second) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("--header: several columns have the name '", Printable(name, kTypedBytesShown),
                     "', so the tool would see only one of them; rename or remove the others"));
  }
  return absl::OkStatus();
}

absl::Status MakeToolValue(const std::vector<std::string>& names,
                           const std::vector<std::string_view>& values, std::string& json) {
  json = names.empty() ? "[" : "{";
  for (size_t i = 0; i < values.size(); ++i) {
    if (!IsUtf8(values[i])) {
      return absl::InvalidArgumentError(
          absl::StrCat("the value '", Printable(values[i], kTypedBytesShown),
                       "' is not UTF-8, and a tool receives several values as JSON. Convert the "
                       "input first, for example with iconv -f WINDOWS-1252 -t UTF-8"));
    }
    if (i > 0) json += ',';
    if (!names.empty()) json += nlohmann::json(names.at(i)).dump() + ':';
    json += nlohmann::json(values[i]).dump();
  }
  json += names.empty() ? ']' : '}';
  return absl::OkStatus();
}

}  // namespace fanmill::cli
