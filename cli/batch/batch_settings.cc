#include "cli/batch/batch_settings.h"

#include <cstddef>
#include <cstdint>
#include <ctime>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "cli/batch/tables.h"
#include "lib/client/batch_terms.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"

namespace fanmill::cli {
namespace {

constexpr size_t kSettingBytesMax = 1000;

std::string SubmittedText(const pb::BatchProgress& batch) {
  std::vector<std::string> parts;
  if (batch.submitted_unix_us() > 0) {
    parts.push_back(CalendarTime(static_cast<std::time_t>(batch.submitted_unix_us() / 1'000'000)));
  }
  if (!batch.owner().empty()) parts.push_back("by " + batch.owner());
  if (batch.retry_of() > 0) parts.push_back(absl::StrCat("as a retry of batch ", batch.retry_of()));
  return absl::StrJoin(parts, " ");
}

// Placeholders stay without quotes, as users type them.
std::string TypedWord(const std::string& word) {
  std::string rest = word;
  std::erase_if(rest, [](char c) { return c == '{' || c == '}' || c == '#' || c == '%'; });
  const bool is_plain = !word.empty() && word[0] != '#' && word.find(',') == word.npos &&
                        (rest.empty() || ShellQuote(rest) == rest);
  return is_plain ? word : ShellQuote(word);
}

std::string TypedCommand(const pb::Spec& spec) {
  std::vector<std::string> words;
  if (spec.shell()) words.emplace_back("--shell");
  for (const std::string& word : spec.argv()) words.push_back(TypedWord(word));
  return absl::StrJoin(words, " ");
}

bool IsLimit(const client::Term& term) { return term.line == client::Term::Line::kLimits; }

std::string TypedFiles(const pb::Spec& spec) {
  const pb::Files& files = spec.files();
  std::vector<std::string> words;
  for (const auto& [option, paths] : {std::pair("--send", &files.common_paths()),
                                      {"--send", &files.sent()},
                                      {"--return", &files.returned()},
                                      {"--return-failed", &files.returned_failed()}}) {
    for (const std::string& path : *paths) words.insert(words.end(), {option, TypedWord(path)});
  }
  if (files.discards()) words.emplace_back("--scratch");
  words.push_back(client::TypedTerms(
      spec, [](const client::Term& term) { return term.line == client::Term::Line::kFiles; }));
  std::erase(words, "");
  return absl::StrJoin(words, " ");
}

}  // namespace

std::vector<std::string> SettingsLines(const pb::BatchProgress& batch, const pb::Spec& spec) {
  std::vector<std::string> lines;
  const auto add = [&lines](const char* label, const std::string& text) {
    if (text.empty()) return;
    lines.push_back(absl::StrFormat("%-10s %s", label, Printable(text, kSettingBytesMax)));
  };
  add("submitted:", SubmittedText(batch));
  if (spec.is_shared()) add("shared:", "with all colleagues");
  add("command:", TypedCommand(spec));
  std::string directory = spec.argv().empty() ? "" : spec.cwd();
  if (directory.size() > 1 && directory.back() == '/') directory.pop_back();
  add("directory:", directory);
  add("software:", spec.software().folder());
  add("container:", spec.software().image());
  for (const std::string& path : spec.software().mounts()) add("mount:", path);
  if (spec.group() == 0) add("files:", TypedFiles(spec));  // A stage's patterns are internal.
  if (!spec.handler().empty()) add("limits:", client::TypedTerms(spec, IsLimit));
  return lines;
}

}  // namespace fanmill::cli
