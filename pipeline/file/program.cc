#include "pipeline/file/program.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "batch/options/file_options.h"
#include "batch/options/software.h"
#include "lib/command/shell_quote.h"
#include "pipeline/file/ties.h"

namespace fanmill::pipeline {
namespace {

constexpr size_t kFirstLineBytesMax = 256;  // the limit of Linux

// A CR behind an option may be harmless, but it becomes a part of a program's name.
absl::Status CheckLineEnd(const std::filesystem::path& file, const std::string& shown) {
  std::array<char, kFirstLineBytesMax> bytes = {};
  std::ifstream(file).getline(bytes.data(), bytes.size());
  const std::string line = bytes.data();
  if (!line.starts_with("#!") || !line.ends_with('\r')) return absl::OkStatus();
  const Words words = absl::StrSplit(line.substr(2), absl::ByAnyChar(" \t"), absl::SkipEmpty());
  if (words.size() != (words[0].ends_with("/env") ? 2 : 1)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "cannot run ", shown, ": its first line names ",
      words.back().substr(0, words.back().size() - 1),
      " and ends in CR LF, as on Windows; remove the CR: sed -i 's/\\r$//' ", ShellQuote(shown)));
}

bool Covers(const std::string& pattern, const std::string& path, const Settings& settings) {
  if (pattern == path) return true;
  if (!HasWildcard(pattern) && !pattern.starts_with('.') && !IsWithin(path, pattern)) return false;
  const absl::StatusOr<PathPattern> parsed = PathPattern::Parse(pattern);
  if (!parsed.ok()) return IsWithin(path, pattern);  // It leaves the folder.
  ReturnPatterns rules{{}, {}, settings.excluded};
  if (!settings.has_scratch())
    rules.excluded.erase(rules.excluded.begin() + settings.own_excluded, rules.excluded.end());
  return IsCleanPath(path) && rules.Selects(*parsed, path, false);
}

}  // namespace

Program ProgramOf(const std::string& script) {
  const size_t first = script.find_first_not_of(" \t\n(");
  size_t begin = first;
  while (begin != script.npos) {
    const std::string_view rest = std::string_view(script).substr(begin);
    const bool is_set = rest.starts_with("set ") || rest.starts_with("set\t");
    if (!is_set && !rest.starts_with('#') && !rest.starts_with("\\\n")) break;
    begin =
        script.find_first_not_of(" \t\n(;&", script.find_first_of(is_set ? "\n;&#" : "\n", begin));
  }
  if (begin == script.npos) return {};
  std::string path =
      cli::ProgramToSend(script.substr(begin, script.find_first_of(" \t\n;&|<>)", begin) - begin));
  if (path.find_first_of("$=~{*?[\\'\"`#") != path.npos) return {};
  return {std::move(path), begin, begin != first};
}

absl::StatusOr<std::string> CheckProgram(const Program& program, const Definition& pipeline,
                                         const Settings& settings,
                                         absl::FunctionRef<bool(const std::string&)> is_product) {
  std::string path = program.path;
  if (path.empty() || !CleanPattern(pipeline.folder, !settings.has_scratch(), path).ok() ||
      cli::IsInSoftware(settings.spec.software().folder(), pipeline.folder, path))
    return "";
  const std::string file = JoinPath(pipeline.folder, path);
  std::error_code error;
  const bool exists = std::filesystem::is_regular_file(file, error);
  const absl::Status starts = exists ? CheckLineEnd(file, program.path) : absl::OkStatus();
  if (!starts.ok() && !is_product(path)) return starts;
  return program.is_guess && (exists || is_product(path)) ? path : "";
}

bool AddProgram(const std::string& path, const Settings& settings, Ties& ties) {
  const auto covers = [&](const std::string& pattern) { return Covers(pattern, path, settings); };
  if (path.empty() || std::ranges::any_of(ties.sent, covers) ||
      (!settings.has_scratch() && std::ranges::any_of(ties.watched, covers)))
    return false;
  (settings.has_scratch() ? ties.sent : ties.watched).push_back(path);
  return true;
}

}  // namespace fanmill::pipeline
