#include "lib/remote/aws_profile.h"

#include <fstream>
#include <map>
#include <sstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/core/byte_order_mark.h"
#include "lib/os/stamp.h"

namespace fanmill {
namespace {

constexpr uint64_t kProfileBytesMax = 16 << 20;

// The values by the section and the key. An indented key below an empty one is "OUTER.INNER".
using IniValues = std::map<std::pair<std::string, std::string>, std::string>;

// inih cuts the name of a section at 49 bytes, and joins equally indented keys.
IniValues ParseIni(std::string_view text) {
  IniValues values;
  std::string section;
  std::string outer;
  for (absl::string_view line : absl::StrSplit(std::string(WithoutByteOrderMark(text)), '\n')) {
    const bool is_indented = absl::StartsWith(line, " ") || absl::StartsWith(line, "\t");
    for (const char* comment : {" #", "\t#", " ;", "\t;"})
      line = line.substr(0, line.find(comment));
    line = absl::StripAsciiWhitespace(line);
    if (line.empty() || line[0] == '#' || line[0] == ';') continue;
    if (line[0] == '[') {
      const absl::string_view name = line.substr(1, line.find(']') - 1);
      section = absl::StrJoin(absl::StrSplit(name, absl::ByAnyChar(" \t"), absl::SkipEmpty()), " ");
      outer.clear();
      continue;
    }
    const size_t sign = line.find('=');
    if (sign == line.npos) continue;
    const std::string key = absl::AsciiStrToLower(absl::StripAsciiWhitespace(line.substr(0, sign)));
    absl::string_view value = absl::StripAsciiWhitespace(line.substr(sign + 1));
    const bool is_inner = is_indented && !outer.empty();
    if (!is_inner) outer = value.empty() ? key + "." : "";
    if (value.size() >= 2 && value.front() == value.back() && (value[0] == '"' || value[0] == '\''))
      value = value.substr(1, value.size() - 2);
    values[{section, is_inner ? outer + key : key}] = std::string(value);
  }
  return values;
}

std::string TextOfFile(const std::string& path) {
  const Stamp stamp = Stamp::Of(path);
  std::ostringstream text;
  if (S_ISREG(stamp.mode) && stamp.size <= kProfileBytesMax) text << std::ifstream(path).rdbuf();
  return text.str();
}

}  // namespace

AwsProfile ParseAwsProfile(const std::string& config, const std::string& credentials,
                           const std::string& name) {
  IniValues first = ParseIni(credentials);
  IniValues second = ParseIni(config);
  const auto find = [&](const char* key) {
    std::string value = first[{name, key}];
    if (value.empty()) value = second[{"profile " + name, key}];
    return value.empty() && name == "default" ? second[{name, key}] : value;
  };
  AwsProfile profile{second[{"services " + find("services"), "s3.endpoint_url"}], find("region")};
  if (profile.endpoint.empty()) profile.endpoint = find("endpoint_url");
  if (absl::EqualsIgnoreCase(find("ignore_configured_endpoint_urls"), "true"))
    profile.endpoint.clear();
  return profile;
}

AwsProfile ReadAwsProfile(const VariableValues& variables) {
  const auto value_of = [&](const char* name, const std::string& otherwise) {
    const auto found = variables.find(name);
    return found == variables.end() || found->second.empty() ? otherwise : found->second;
  };
  const std::string folder = value_of("HOME", "/dev/null") + "/.aws/";
  AwsProfile profile = ParseAwsProfile(
      TextOfFile(value_of("AWS_CONFIG_FILE", folder + "config")),
      TextOfFile(value_of("AWS_SHARED_CREDENTIALS_FILE", folder + "credentials")),
      value_of("RCLONE_S3_PROFILE",
               value_of("AWS_PROFILE", value_of("AWS_DEFAULT_PROFILE", "default"))));
  if (absl::EqualsIgnoreCase(value_of("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", ""), "true"))
    profile.endpoint.clear();
  return profile;
}

}  // namespace fanmill
