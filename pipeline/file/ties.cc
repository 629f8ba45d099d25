#include "pipeline/file/ties.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fanmill::pipeline {
namespace {

absl::Status CleanOutput(std::string& pattern) {
  absl::Status clean = CleanPattern("", false, pattern);
  if (!clean.ok() || !IsWithin(WithoutEscapes(pattern), ".fanmill")) return clean;
  return absl::InvalidArgumentError(
      "the folder .fanmill has the pipeline's record; choose another path");
}

absl::Status CleanLog(std::string& log) {
  if (absl::Status clean = CleanOutput(log); !clean.ok()) return clean;
  const bool has_wildcard = HasWildcard(log);
  log = WithoutEscapes(log);
  if (!has_wildcard && IsCleanPath(log)) return absl::OkStatus();
  return absl::InvalidArgumentError(PathText(log) +
                                    " is a folder or a glob; name one file, such as logs/a.log");
}

}  // namespace

absl::Status CleanPattern(const std::string& folder, bool may_leave, std::string& pattern) {
  if (IsCleanPath(pattern) && pattern.find('\\') == std::string::npos) return absl::OkStatus();
  const bool is_folder = pattern.ends_with('/');
  const std::string escaped = may_leave ? WithEscapes(folder) : "";
  if (may_leave && IsWithin(pattern, escaped)) pattern.replace(0, escaped.size(), "./");
  const Words parts = PartsOfPath(pattern);
  const bool leaves =
      pattern.starts_with('/') || std::ranges::count(parts, "..", WithoutEscapes) > 0;
  if (leaves && may_leave) return absl::OkStatus();
  if (leaves) {
    return absl::InvalidArgumentError(
        absl::StrCat("the path ", PathText(pattern),
                     " leaves the pipeline's folder; move or link the file into the folder, or "
                     "name an input in 'watch'"));
  }
  absl::StatusOr<std::string> clean = CleanPath(pattern);
  if (!clean.ok()) return clean.status();
  pattern = clean->empty() ? "./" : is_folder ? *clean + "/" : *std::move(clean);
  return absl::OkStatus();
}

absl::Status CleanTies(const std::string& folder, bool has_scratch, Ties& ties, std::string& key) {
  for (const auto& [name, words] : {std::pair("send", &ties.sent),
                                    {"watch", &ties.watched},
                                    {"return", &ties.returned},
                                    {"return-failed", &ties.returned_failed},
                                    {"checkpoint", &ties.checkpoints}}) {
    if (words->empty()) continue;
    key = name;
    for (std::string& word : *words) {
      absl::Status clean = key.starts_with("return") ? CleanOutput(word)
                                                     : CleanPattern(folder, key == "watch", word);
      if (!clean.ok()) return clean;
    }
    std::ranges::sort(*words);
    words->erase(std::unique(words->begin(), words->end()), words->end());
  }
  for (const std::string& word : ties.returned) {
    if (has_scratch || !(HasWildcard(word) || word.ends_with('/'))) continue;
    key = "return";
    return absl::InvalidArgumentError(absl::StrCat(
        PathText(word), " is not literal; with scratch = false, ",
        HasWildcard(word) || word == "./" ? "name each file or subfolder"
                                          : "drop the final slash to return the whole folder"));
  }
  if (ties.log.empty()) return absl::OkStatus();
  key = "log";
  return CleanLog(ties.log);
}

}  // namespace fanmill::pipeline
