#include "pipeline/file/stages.h"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/files/remote.h"
#include "pipeline/file/keys.h"
#include "pipeline/file/payload.h"
#include "pipeline/file/script.h"

namespace fanmill::pipeline {
namespace {

void NoteBraces(const Key& key, Definition& pipeline) {
  const bool is_env = key.name == "env";
  if (!is_env && key.name != "exclude") return;
  const auto is_number = [](std::string_view inside) {
    return WithoutPart(inside).find_first_not_of("0123456789#%") == std::string_view::npos;
  };
  for (const std::string& word : key.words) {
    const std::vector<std::string_view> braces = InBraces(word);
    if (braces.empty() ||
        (is_env && NamesIn(word).empty() && std::ranges::none_of(braces, is_number)))
      continue;
    pipeline.Note(key.line,
                  absl::StrCat(key.name, ": the braces in ", PathText(word),
                               " stay as they are, because this key has no placeholders; ",
                               is_env ? "for a task's value, export the variable in 'run'"
                                      : "list plain globs, or name a task's own files in 'send'"));
  }
}

absl::Status ReadDefaults(const KeyTable& table, Definition& pipeline, Keys& defaults) {
  for (const Key& key : table.keys) {
    const KeyRule* const rule = FindKeyRule(pipeline, key.name);
    if (rule != nullptr && rule->Has(KeyRule::kNoDefault))
      return pipeline.Fault(key.line, absl::StrCat("[defaults] cannot have the key '", key.name,
                                                   "'; move it to a [[stage]]"));
    NoteBraces(key, pipeline);
    if (absl::Status added = defaults.Add(key); !added.ok()) return added;
  }
  if (defaults.List("shell").empty()) return absl::OkStatus();
  const absl::Status shell = ParseShell(defaults.Text("shell"), false).status();
  return shell.ok() ? shell : defaults.Fault("shell", std::string(shell.message()));
}

absl::Status ReadKeys(const KeyTable& table, const Keys& defaults, Definition& pipeline,
                      Keys& keys) {
  for (Key key : table.keys) {
    NoteBraces(key, pipeline);
    // An empty string turns a default off.
    if (key.words == Words{""} && key.name != "env" &&
        std::ranges::count(defaults.all(), key.name, &Key::name) > 0)
      key.words.clear();
    if (absl::Status added = keys.Add(std::move(key)); !added.ok()) return added;
  }
  keys.AddDefaults(defaults);
  return keys.Finish();
}

bool MayReturn(const Stage& stage, const std::string& path) {
  return std::ranges::any_of(stage.ties.returned, [&path](const std::string& word) {
    std::string glob;
    for (const Piece& piece : ParseWord(word, {{}, false, "", true, NamesIn(word)}))
      glob += std::holds_alternative<Placeholder>(piece) ? "*" : std::get<std::string>(piece);
    return PatternCovers(glob, path);
  });
}

// Checks the programs of the last stage, and adds a guessed one to its inputs.
absl::Status TakePrograms(const Keys& keys, Definition& pipeline) {
  Stage& stage = pipeline.stages.back();
  const Settings& settings = pipeline.settings.back();
  const auto is_product = [&pipeline](const std::string& path) {
    return std::any_of(pipeline.stages.begin(), pipeline.stages.end() - 1,
                       [&path](const Stage& above) { return MayReturn(above, path); });
  };
  const auto guess = CheckProgram(keys.program(), pipeline, settings, is_product);
  if (!guess.ok()) return keys.Fault("run", std::string(guess.status().message()));
  if (AddProgram(*guess, settings, stage.ties)) stage.guessed_program = *guess;
  // A later command may never run, or may be mere text.
  for (const absl::string_view command : absl::StrSplit(stage.run, absl::ByAnyChar(";&|(\n"))) {
    const auto later =
        CheckProgram(ProgramOf(std::string(command)), pipeline, settings, is_product);
    if (!later.ok()) pipeline.Note(stage.LineOf("run"), std::string(later.status().message()));
  }
  return absl::OkStatus();
}

absl::Status CheckValueKeys(const Keys& keys, Stage& stage) {
  Words sources = KeysWith(KeyRule::kSource);
  std::erase_if(sources, [&keys](const std::string& name) { return keys.List(name).empty(); });
  if (sources.size() > 1 && sources[0] == "each" && sources[1] == "values")
    sources.erase(sources.begin() + 1);
  if (sources.size() > 1) {
    return keys.Fault(sources[1],
                      absl::StrCat("the stage '", stage.name, "' has both '", sources[0], "' and '",
                                   sources[1], "'; keep one of them"));
  }
  stage.has_values = !sources.empty();
  for (const std::string& name : KeysWith(KeyRule::kTableFormat)) {
    const bool fits =
        !keys.List("arg-file").empty() || (name == "header" && !keys.List("values").empty());
    if (!fits && !keys.List(name).empty() && keys.Text(name) != "false")
      return keys.Fault(name, absl::StrCat("'", name, "' needs 'arg-file'"));
  }
  for (const std::string& name : KeysWith(KeyRule::kPlaceholders)) {
    for (const std::string& word : keys.List(name)) {
      std::vector<std::string_view> braces = InBraces(word);
      std::erase_if(braces, [](std::string_view inside) { return inside.ends_with('\\'); });
      if (std::ranges::count(braces, "#") + std::ranges::count(braces, "%") > 0) {
        return keys.Fault(name, name +
                                    ": {#} and {%} differ from run to run, so a pipeline lacks "
                                    "them; use the task's values");
      }
      if (stage.has_values || name == "run" || braces.empty()) continue;
      return keys.Fault(
          name, absl::StrCat(
                    name, ": ", PathText(word), " has a placeholder, but the stage '", stage.name,
                    "' has no values; add 'each' or 'values', or write * to gather all files"));
    }
  }
  return absl::OkStatus();
}

// Snakemake's scripts write their logs themselves.
bool NamesOwnLog(const Stage& stage) {
  const Words words = absl::StrSplit(stage.run, absl::ByAnyChar(" \t\n<>&|;()='\""));
  return !stage.ties.log.empty() && stage.ties.log != "{log}" &&
         std::ranges::count(words, "{log}") + std::ranges::count(words, stage.ties.log) > 0;
}

absl::Status AddStage(const Keys& keys, uint32_t line, Definition& pipeline) {
  Stage stage;
  for (const Key& key : keys.all()) stage.lines.emplace(key.name, key.line);
  stage.name = keys.Text("name");
  stage.line = line;
  stage.run = keys.Text("run");
  stage.each = keys.Text("each");
  stage.ties = keys.ties();
  if (const auto twin = std::ranges::find(pipeline.stages, stage.name, &Stage::name);
      twin != pipeline.stages.end()) {
    return keys.Fault("name", absl::StrCat("the stage '", stage.name, "' already exists in line ",
                                           twin->line, "; rename one of them"));
  }
  if (absl::Status checked = CheckValueKeys(keys, stage); !checked.ok()) return checked;
  if (NamesOwnLog(stage)) {
    pipeline.Note(stage.LineOf("log"),
                  "the script names its log, but the log gets only its stdout and stderr; drop any "
                  "redirection, or name the file in 'return' and 'return-failed' instead");
  }
  // Cleaning would break a placeholder such as {//}, so each task cleans its own paths.
  Ties ties = stage.ties;
  std::string key = "each";
  absl::Status clean = stage.each.empty() ? absl::OkStatus() : CleanPattern("", false, stage.each);
  if (clean.ok()) clean = CleanTies(pipeline.folder, keys.has_scratch(), ties, key);
  if (!clean.ok()) return keys.Fault(key, absl::StrCat(key, ": ", clean.message()));

  const absl::StatusOr<Words> options = keys.Options();
  if (!options.ok()) return options.status();
  cli::BatchOptions& batch = pipeline.stages.emplace_back(std::move(stage)).options;
  absl::StatusOr<Settings> settings =
      keys.MakeSettings(pipeline.stages.size() - 1, *options, batch);
  if (!settings.ok()) return settings.status();
  RunPackedScript(1, *settings);
  pipeline.settings.push_back(*std::move(settings));
  batch.command = keys.List("values");
  return TakePrograms(keys, pipeline);
}

Words ReturnsWithParameters(const KeyTable& table) {
  Words words;
  for (const Key& key : table.keys) {
    for (std::string word : key.name == "return" ? key.words : Words()) {
      if (!absl::StrContains(word, "${")) continue;
      for (size_t at = 0; (at = word.find("${", at)) != word.npos; ++at)
        word.replace(at, word.find('}', at) - at, "{");
      words.push_back(std::move(word));
    }
  }
  return words;
}

absl::Status CheckAfter(const Definition& pipeline) {
  for (size_t index = 0; index < pipeline.stages.size(); ++index) {
    const Stage& stage = pipeline.stages[index];
    for (const std::string& name : stage.ties.after) {
      const absl::StatusOr<uint32_t> earlier = pipeline.FindStage(name);
      if (earlier.ok() && *earlier < index) continue;
      return pipeline.Fault(
          stage.lines.at("after"),
          earlier.ok()
              ? absl::StrCat("after: the stage '", stage.name, "' cannot wait for '", name,
                             "'. To rule out a cycle, a stage waits only for stages above it")
              : absl::StrCat("after: ", earlier.status().message()));
    }
  }
  return absl::OkStatus();
}

// A parameter may give an empty URL, which leaves the folder local.
absl::Status ReadRemotes(const KeyTable& table, Parameters& parameters, Definition& pipeline) {
  for (Key key : table.keys) {
    const std::string folder = std::exchange(key.name, "remote");
    if (key.type != Key::Type::kText)
      return pipeline.Fault(
          key.line, R"(remote: write a folder and its URL, as in "data/reads" = "s3://lab/reads")");
    if (absl::Status filled = parameters.Fill(key); !filled.ok()) return filled;
    const absl::Status added = key.words.empty()
                                   ? absl::OkStatus()
                                   : AddRemoteFolder(folder, key.words[0], pipeline.remotes);
    if (!added.ok()) return pipeline.Fault(key.line, absl::StrCat("remote: ", added.message()));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status AddStages(const KeyTable& params, const KeyTable& remote, const KeyTable& defaults,
                       const std::vector<KeyTable>& stages, Definition& pipeline) {
  Parameters parameters(pipeline);
  Keys common(pipeline, defaults.line, &parameters);
  absl::Status status;
  for (const Key& key : params.keys) status.Update(parameters.Declare(key));
  if (status.ok()) status = parameters.Assign(params.line);
  if (status.ok()) status = ReadRemotes(remote, parameters, pipeline);
  if (status.ok()) status = ReadDefaults(defaults, pipeline, common);
  if (!status.ok()) return status;
  const std::set<std::string> common_parameters = parameters.TakeShaping();
  for (const KeyTable& table : stages) {
    Keys keys(pipeline, table.line, &parameters);
    status = ReadKeys(table, common, pipeline, keys);
    if (status.ok()) status = AddStage(keys, table.line, pipeline);
    if (!status.ok()) return status;
    pipeline.stages.back().returned_by_others = ReturnsWithParameters(table);
    pipeline.stages.back().parameters = parameters.TakeShaping();
    pipeline.stages.back().parameters.insert(common_parameters.begin(), common_parameters.end());
    if (keys.List("shell").empty() && pipeline.settings.back().has_own_shell() &&
        !absl::StrContains(keys.Text("run"), "pipefail") &&
        absl::StrContains(common.Text("shell"), "pipefail")) {
      pipeline.Note(pipeline.stages.back().LineOf("run"),
                    "the #! line replaces the shell of [defaults], so a failure inside a pipe "
                    "stays unnoticed; write its options as a set command instead");
    }
  }
  status = parameters.CheckUnused();
  return status.ok() ? CheckAfter(pipeline) : status;
}

}  // namespace fanmill::pipeline
