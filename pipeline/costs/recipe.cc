#include "pipeline/costs/recipe.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "lib/command/template.h"
#include "lib/core/needs.h"
#include "lib/journal/crc32c.h"
#include "pipeline/file/keys.h"
#include "pipeline/file/program.h"
#include "pipeline/file/ties.h"

namespace fanmill::pipeline {
namespace {

constexpr size_t kFilesOfProgramMax = 200;  // A larger folder has data.
constexpr std::string_view kProgramEndings[] = {".py",  ".sh", ".R",  ".r",   ".pl", ".jl",
                                                ".awk", ".rb", ".js", ".jar", ".sql"};

// A variable that names the data or its products changes only the sizes.
bool NamesFiles(const Stage& stage, const std::string& variable) {
  const std::string value = variable.substr(variable.find('=') + 1);
  const auto starts = [&](const std::string& word) { return word.starts_with(value); };
  return !value.empty() && (starts(stage.each) || std::ranges::any_of(stage.ties.sent, starts) ||
                            std::ranges::any_of(stage.ties.watched, starts) ||
                            std::ranges::any_of(stage.ties.returned, starts));
}

uint32_t HashOfKeys(const Stage& stage, const Settings& settings) {
  const pb::Needs& needs = settings.spec.needs();
  std::string text = absl::StrCat(stage.run, "\n", CpusOf(needs), settings.software);
  if (needs.pin()) text += "\n--pin";
  if (const pb::Amount* share = FindShare(needs)) text += "\n--need " + TypedAmount(*share);
  for (const std::string& variable : settings.spec.env()) {
    if (!NamesFiles(stage, variable)) absl::StrAppend(&text, "\n", variable);
  }
  return Crc32c(text);
}

}  // namespace

std::vector<uint32_t> RecipesOf(const Graph& graph) {
  const Definition& pipeline = graph.pipeline();
  std::vector<std::set<std::string>> literals;
  literals.reserve(pipeline.stages.size());
  for (const Stage& stage : pipeline.stages) literals.push_back(LiteralInputsOf(pipeline, stage));
  std::vector<std::set<std::string>> programs(literals.size());
  for (NodeId id = 0; id < graph.dag().size(); ++id) {
    const Vertex& node = graph.dag()[id];
    if (node.type != Vertex::Type::kFiles || !node.parents.empty() || !node.has_succeeded())
      continue;
    const Input& input = graph.inputs()[id];
    const bool is_of_all = pipeline.is_plain()
                               ? node.children.size() >= graph.TasksWith(input.settings)
                               : literals[node.stage].contains(input.pattern);
    if (!is_of_all || input.paths().size() > kFilesOfProgramMax) continue;
    for (const std::string& path : input.paths()) {
      if (IsProgramOf(pipeline.stages[node.stage], path))
        programs[node.stage].insert(PathIn(pipeline.folder, path));
    }
  }
  std::vector<uint32_t> recipes;
  for (size_t i = 0; i < programs.size(); ++i) {
    uint32_t sum = pipeline.is_plain() ? 0 : HashOfKeys(pipeline.stages[i], pipeline.settings[i]);
    for (const std::string& path : programs[i]) {
      if (Stamp::Of(path).size < kLargeFileBytes) sum += Crc32c(ReadWholeFile(path).value_or(""));
    }
    recipes.push_back(sum | 1);
  }
  return recipes;
}

bool IsProgramOf(const Stage& stage, const std::string& path) {
  return std::ranges::any_of(kProgramEndings,
                             [&](std::string_view end) { return path.ends_with(end); }) ||
         CleanPath(ProgramOf(stage.run).path).value_or("") == path;
}

std::set<std::string> LiteralInputsOf(const Definition& pipeline, const Stage& stage) {
  std::set<std::string> patterns;
  for (std::string word : stage.ties.Inputs()) {
    if (InBraces(word).empty() && CleanPattern(pipeline.folder, true, word).ok())
      patterns.insert(word);
  }
  return patterns;
}

}  // namespace fanmill::pipeline
