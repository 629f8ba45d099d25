#include "lib/software/activation_files.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/files/paths.h"
#include "lib/os/subprocess.h"
#include "lib/software/members.h"
#include "nlohmann/json.hpp"

namespace fanmill {
namespace {

constexpr Duration kSettlingTimeMax = Seconds(300);
constexpr char kManifestVariable[] = "PIXI_PROJECT_MANIFEST";

// Returns "" if the environment is not one of pixi.
std::string PixiManifestOf(const std::string& folder) {
  VariableValues own;
  AddValues(ProcessVariables(), own);
  if (own.contains(kManifestVariable) && RealPath(own["CONDA_PREFIX"]) == RealPath(folder))
    return own[kManifestVariable];
  const size_t end = folder.rfind("/.pixi/envs/");
  if (end == folder.npos) return "";
  const std::string project = folder.substr(0, end);
  return project + (Stamp::Of(project + "/pixi.toml").mode != 0 ? "/pixi.toml" : "/pyproject.toml");
}

}  // namespace

void AddStoredValues(const std::string& folder, VariableValues& values) {
  std::vector<std::string> files = PathsIn(folder + "/etc/conda/env_vars.d");
  files.push_back(folder + "/conda-meta/state");
  for (const std::string& file : files) {
    const nlohmann::json all = nlohmann::json::parse(ReadStart(file), nullptr, false);
    if (!all.is_object()) continue;
    for (const auto& item : (all.contains("env_vars") ? all["env_vars"] : all).items()) {
      if (item.value().is_string() && item.value() != "***unset***")
        values[item.key()] = item.value();
    }
  }
}

std::vector<std::string> ActivationCommand(const std::string& folder) {
  constexpr char kInBash[] = R"sh(exec "$(command -v bash || echo /bin/sh)" -c "$0" sh "$@")sh";
  constexpr char kSource[] =
      R"(for fanmill_script; do set --; . "$fanmill_script" >&2; done; command -p env -0)";
  std::vector<std::string> words = PathsIn(folder + "/etc/conda/activate.d");
  std::erase_if(words, [](const std::string& path) { return !path.ends_with(".sh"); });
  if (!words.empty()) words.insert(words.begin(), {"/bin/sh", "-c", kInBash, kSource});
  return words;
}

void SettleEnvironment(const v1::Spec& spec) {
  const std::string& folder = spec.software().folder();
  if (folder.empty()) return;
  ProgramCall call{.argv = ActivationCommand(folder), .variables = {}};
  if (call.argv.empty()) return;
  VariableValues values;
  AddValues(ProcessVariables(), values);
  AddStoredValues(folder, values);
  AddValues(spec.env(), values);
  values["CONDA_PREFIX"] = folder;
  values["PATH"].insert(0, folder + "/bin:");
  call.variables = VariableEntries(values);
  RunProgram(call, kSettlingTimeMax).IgnoreError();
}

std::string PixiNotice(const v1::Spec& spec, const std::string& option) {
  if (spec.software().folder().empty()) return "";
  const std::string manifest = PixiManifestOf(spec.software().folder());
  const std::string text = ReadStart(manifest);
  const std::vector<std::string> words =
      absl::StrSplit(text, absl::ByAnyChar(" \t\r\n[]{}.,=\""), absl::SkipEmpty());
  const auto activation = std::ranges::find(words, "activation");
  VariableValues given;
  AddValues(spec.env(), given);
  const auto is_given = [&given](const std::string& word) { return given.contains(word); };
  if (activation == words.end() || is_given(kManifestVariable) ||
      std::any_of(activation, words.end(), is_given))
    return "";
  return absl::StrCat("the activation in ", PathText(manifest),
                      " does not travel with the environment; pass its variables with ", option);
}

}  // namespace fanmill
