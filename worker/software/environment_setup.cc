#include "worker/software/environment_setup.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/command/task_environment.h"
#include "lib/core/printable.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/software/activation_files.h"
#include "lib/software/archive.h"
#include "lib/software/environment.h"
#include "worker/process/spawn.h"
#include "worker/software/step.h"

namespace fanmill {
namespace {

constexpr Duration kSetupTimeMax = Seconds(300);
constexpr size_t kTreePathBytesMax = 200;  // conda's padding and a line with #! have room for 255.
constexpr size_t kSetupErrorBytesShown = 400;
constexpr char kLibraryOfR[] = "/lib/R/library";

Relocation RelocationTo(const std::string& tree, const pb::Software& software) {
  std::vector<std::string> from(software.aliases().begin(), software.aliases().end());
  from.push_back(software.folder());
  return {from, tree};
}

std::string ErrorsOf(const ProgramResult& result) {
  const std::string text(absl::StripAsciiWhitespace(result.errors));
  if (text.empty()) return absl::StrCat("exit code ", result.code);
  return Printable(text.substr(text.rfind('\n') + 1), kSetupErrorBytesShown);
}

// LD_LIBRARY_PATH also affects the host's programs, so it gets only the libraries that the loader
// does not find. The loader lists the others, and starts nothing.
absl::Status LinkMissingLibraries(const std::string& tree, const TransferWatch& watch) {
  const std::vector<std::string> spares = PathsIn(JoinPath(tree, kSpareFolder));
  if (spares.empty()) return absl::OkStatus();
  std::string names;
  for (const std::string& path : spares) names.append(BaseName(path)).append(" ");
  const auto listed =
      RunStep({.argv = {"/bin/sh", "-c", R"(LD_TRACE_LOADED_OBJECTS=1 LD_PRELOAD=$1 "$0")",
                        tree + "/bin/python", names},
               .variables = {}},
              kSetupTimeMax, watch);
  if (!listed.ok()) return listed.status();
  for (const std::string& path : spares) {
    const std::string name(BaseName(path));
    if (absl::StrContains(listed->output, "\t" + name + " => /")) continue;
    if (symlink(path.c_str(), absl::StrCat(tree, "/", kLibraryFolder, "/", name).c_str()) != 0) {
      return absl::ResourceExhaustedError(ErrorText(errno));
    }
  }
  return absl::OkStatus();
}

absl::Status CheckPython(const std::string& tree, const TransferWatch& watch) {
  const std::string python = tree + "/bin/python";
  if (Stamp::Of(python).mode == 0) return absl::OkStatus();
  const auto ran = RunStep({.argv = {python, "-ISc", ""},
                            .variables = {"LD_LIBRARY_PATH=" + JoinPath(tree, kLibraryFolder)}},
                           kSetupTimeMax, watch);
  if (!ran.ok() || ran->code == 0) return ran.status();
  return absl::UnavailableError(
      absl::StrCat("the Python of --software does not start on this host (", ErrorsOf(*ran),
                   "). The host may have an older glibc or another processor; create the "
                   "environment on such a host, or use --container"));
}

absl::Status RunActivationScripts(const std::string& tree, const TransferWatch& watch,
                                  VariableValues& values) {
  ProgramCall call{.argv = ActivationCommand(tree), .variables = {}};
  if (call.argv.empty()) return absl::OkStatus();
  call.variables = VariableEntries(values);
  const absl::StatusOr<ProgramResult> ran = RunStep(call, kSetupTimeMax, watch);
  if (absl::IsCancelled(ran.status()) || absl::IsAborted(ran.status())) return ran.status();
  if (!ran.ok() || ran->code != 0 || ran->output.empty()) {
    return absl::UnavailableError(
        absl::StrCat("a script in etc/conda/activate.d has ended its shell (",
                     ran.ok() ? ErrorsOf(*ran) : std::string(ran.status().message()),
                     "); correct it. If the host lacks bash, install bash into the environment"));
  }
  Variables entries = absl::StrSplit(ran->output, '\0');
  // A script may unset a variable. The shell itself drops names that it cannot use.
  std::erase_if(values, [&entries](const auto& each) {
    return each.first.find_first_of(".-%") == std::string::npos &&
           !FindVariable(entries, each.first);
  });
  for (const char* of_shell : {"_", "SHLVL", "PWD", "OLDPWD"}) EraseVariable(entries, of_shell);
  AddValues(entries, values);
  return absl::OkStatus();
}

void PutFirst(const std::string& folder, std::string& list) {
  if (!(list + ":").starts_with(folder + ":")) list = list.empty() ? folder : folder + ":" + list;
}

void AddPathsOf(const std::string& tree, VariableValues& values) {
  values.erase("VIRTUAL_ENV");
  values[IsVenv(tree) ? "VIRTUAL_ENV" : "CONDA_PREFIX"] = values[kSoftwareVariable] = tree;
  const std::string libraries = JoinPath(tree, kLibraryFolder);
  const auto is_library = [](const std::string& path) { return !path.ends_with(kSpareFolder); };
  if (std::ranges::any_of(PathsIn(libraries), is_library))
    PutFirst(libraries, values["LD_LIBRARY_PATH"]);
  for (const auto& [variable, below] : kDataOfCondaBase) {
    const std::string path = absl::StrCat(tree, "/", kBaseFolder, "/", below);
    if (Stamp::Of(path).mode != 0) values.emplace(variable, path);
  }
}

// The packages of the host would hide those of the tree. In place, those of R and Perl are the
// user's own.
void HideHostPackages(const std::string& tree, bool has_travelled, VariableValues& values) {
  values.erase("PYTHONPATH");
  values.erase("PYTHONHOME");
  values["PYTHONNOUSERSITE"] = "1";
  if (!has_travelled) return;
  std::erase_if(values, [](const auto& each) { return each.first.starts_with(kSentVariable); });
  if (Stamp::Of(tree + "/bin/perl").mode != 0) values.erase("PERL5LIB");
  if (Stamp::Of(tree + kLibraryOfR).mode == 0) return;
  for (const char* name : {"R_HOME", "R_LIBS", "R_LIBS_SITE"}) values.erase(name);
  values["R_LIBS_USER"] = tree + kLibraryOfR;
}

// The host's ~/.Renviron may set R_LIBS_USER again, but R_LIBS precedes that.
void PreferLibraryOfR(const std::string& tree, VariableValues& values) {
  const auto user = values.find("R_LIBS_USER");
  if (user != values.end() && user->second == tree + kLibraryOfR)
    values.emplace("R_LIBS", user->second);
}

}  // namespace

absl::Status InstallEnvironment(const pb::Software& software,
                                const std::vector<std::string>& archives, const std::string& tree,
                                const TransferWatch& watch) {
  // The path becomes a part of scripts in any language, so it must need no quotes.
  if (tree.size() > kTreePathBytesMax ||
      tree.find_first_of(" \t\n\"'`$\\:;&|<>()*?#") != tree.npos) {
    return absl::UnavailableError(absl::StrCat("an environment cannot run in ",
                                               PathText(FolderOf(tree)),
                                               "; choose a short path without spaces and special "
                                               "characters, with --cache DIR or $FANMILL_CACHE"));
  }
  struct statvfs disk = {};
  if (statvfs(std::string(FolderOf(tree)).c_str(), &disk) == 0 && (disk.f_flag & ST_NOEXEC) != 0) {
    return absl::UnavailableError(absl::StrCat(
        PathText(FolderOf(tree)),
        " is mounted with noexec; choose another directory with --cache DIR or $FANMILL_CACHE"));
  }
  absl::Status status = Unpack(archives, tree, RelocationTo(tree, software), watch);
  if (status.ok()) status = LinkMissingLibraries(tree, watch);
  return status.ok() ? CheckPython(tree, watch) : status;
}

absl::StatusOr<Activation> ActivateEnvironment(const pb::Spec& spec, const std::string& tree,
                                               const Variables& editables,
                                               const TransferWatch& watch) {
  VariableValues before, given;
  AddValues(WorkerVariablesFor(spec, ProcessVariables()), before);
  AddValues(spec.env(), before);
  AddValues(spec.env(), given);
  VariableValues values = before;
  HideHostPackages(tree, tree != spec.software().folder(), values);
  values.emplace("PATH", kDefaultSearchPath);
  const Relocation relocation = RelocationTo(tree, spec.software());
  for (auto& [name, value] : given) values[name] = value = relocation.OfText(value);
  for (const std::string& name : spec.weak_env()) given.erase(name);  // R200
  given.erase("PATH");                                                // The scripts may extend it.
  AddStoredValues(tree, values);
  const auto set_winners = [&] {
    for (const auto& [name, value] : given) values[name] = value;
    AddValues(editables, values);
    AddPathsOf(tree, values);
  };
  set_winners();
  PutFirst(tree + "/bin", values["PATH"]);
  if (absl::Status ran = RunActivationScripts(tree, watch, values); !ran.ok()) return ran;
  set_winners();
  PreferLibraryOfR(tree, values);
  Activation activation;
  before.erase(kSoftwareVariable);
  for (const auto& [name, value] : before) {
    if (!values.contains(name)) activation.env.push_back(name);
  }
  for (const auto& [name, value] : values) {
    if (!before.contains(name) || before[name] != value)
      activation.env.push_back(absl::StrCat(name, "=", value));
  }
  return activation;
}

}  // namespace fanmill
