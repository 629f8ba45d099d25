#include "cli/batch/notices.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/base/command.h"
#include "cli/base/option_advice.h"
#include "cli/base/own_command.h"
#include "cli/doctor/ready_offers.h"
#include "lib/client/earlier_outputs.h"
#include "lib/command/named_words.h"
#include "lib/files/paths.h"

namespace fanmill::cli {
namespace {

constexpr size_t kWordsLookedUpMax = 64;
constexpr size_t kScriptStartBytes = 256;

bool IsProgramFile(const std::string& path) {
  std::error_code error;
  return access(path.c_str(), X_OK) == 0 && std::filesystem::is_regular_file(path, error);
}

// Returns "" if no folder has the program. The folder identifies it, because the python3 of an
// environment is a link to that of the system.
std::string FolderOfProgram(const std::string& name, const std::string& search_path) {
  for (const absl::string_view each : absl::StrSplit(search_path, ':', absl::SkipEmpty())) {
    const std::string folder(each);
    if (IsProgramFile(JoinPath(folder, name))) return client::RealPath(folder, ".");
  }
  return "";
}

// Returns the words of the command, and those at the start of its scripts: "#!/usr/bin/env
// python3".
std::vector<std::string> PossiblePrograms(const pb::Spec& spec) {
  std::vector<std::string> names;
  for (const NamedWord& word : NamedWords(ArgumentsOf(spec))) {
    if (names.size() >= kWordsLookedUpMax) break;
    if (word.text.find('/') == std::string::npos) {
      names.push_back(word.text);
    } else if (const auto path = client::RealPath(spec.cwd(), word.text); IsProgramFile(path)) {
      std::string start(kScriptStartBytes, '\0');
      start.resize(std::ifstream(path).read(start.data(), kScriptStartBytes).gcount());
      if (!start.starts_with("#!")) continue;
      for (const NamedWord& inner : NamedWords({"sh", "-c", start})) names.push_back(inner.text);
    }
  }
  return names;
}

bool BringsItsPath(const pb::Spec& spec) {
  const auto is_path = [](const std::string& entry) { return entry.starts_with("PATH="); };
  return spec.has_software() || std::ranges::any_of(spec.env(), is_path);
}

// Each of the following functions returns its notice, or "".

// The workers have the first size of --memory, but not the largest. R167
std::string LargestSize(const pb::Spec& spec, client::WorkerFacts& workers, OptionName name_of) {
  if (spec.needs().memory_max_bytes() <= spec.needs().memory_bytes()) return "";
  ReadyOffers offers(workers.Members());
  pb::BatchProgress batch;
  *batch.mutable_needs() = spec.needs();
  if (!offers.WhyNoneSuits(batch).empty()) return "";  // The batch reports that as its wait.
  batch.mutable_needs()->set_memory_bytes(spec.needs().memory_max_bytes());
  const std::string& lack = offers.WhyNoneSuits(batch);
  if (lack.empty()) return "";
  return name_of("--memory") + ": " + lack +
         ". A task that needs more will wait; add a larger worker, or lower the largest size";
}

struct NoticeRule {
  const char* cause;
  std::string (*text_for)(const pb::Spec&, client::WorkerFacts&, OptionName);
};

constexpr NoticeRule kNoticeRules[] = {
    {"largest_size", LargestSize},
};

}  // namespace

std::vector<Problem> NoticesFor(const pb::Spec& spec, client::WorkerFacts& workers,
                                OptionName name_of) {
  std::vector<Problem> notices;
  for (const NoticeRule& rule : kNoticeRules) {
    const std::string text = rule.text_for(spec, workers, name_of);
    if (!text.empty()) notices.push_back({rule.cause, text});
  }
  return notices;
}

std::optional<std::pair<std::string, std::string>> FindOtherProgram(const pb::Spec& spec,
                                                                    const std::string& one,
                                                                    const std::string& other) {
  if (one == other || BringsItsPath(spec)) return std::nullopt;
  for (const std::string& name : PossiblePrograms(spec)) {
    const std::string first = FolderOfProgram(name, one);
    const std::string second = FolderOfProgram(name, other);
    if (first != second && !first.empty() && !second.empty())
      return std::pair(JoinPath(first, name), JoinPath(second, name));
  }
  return std::nullopt;
}

}  // namespace fanmill::cli
