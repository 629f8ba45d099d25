#include "pipeline/graph/implied_inputs.h"

#include <glob.h>

#include <algorithm>
#include <deque>
#include <filesystem>
#include <span>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "lib/client/directory_writer.h"
#include "lib/client/named_variables.h"
#include "lib/core/status_macros.h"
#include "lib/os/clock.h"
#include "lib/software/members.h"
#include "pipeline/graph/task_surroundings.h"

namespace fanmill::pipeline {
namespace {

using Implied = rows::Implied;
using client::NamedPath;
using client::ShortestPath;
using PathKind = NamedPath::Kind;

constexpr const char* kModuleVariables[] = {"PYTHONPATH", "PERL5LIB", "R_LIBS", "R_LIBS_USER"};

Implied::Input& AddInput(Implied& implied, const std::string& name, Implied::Kind kind) {
  Implied::Input& input = *implied.add_inputs();
  input.set_name(name);
  input.set_kind(kind);
  return input;
}

// The user is likely to edit it during a run, also twice.
bool IsSourceCode(const NamedPath& named) {
  return named.kind == PathKind::kCode &&
         (named.path.starts_with('/') || client::HasScriptEnding(named.path));
}

Implied::Kind KindOf(const NamedPath& named) {
  if (named.has_modules()) return Implied::MODULES;
  return named.kind == PathKind::kCode ? Implied::CODE : Implied::DATA;
}

Words MatchesOf(const std::string& pattern) {
  glob_t found = {};
  glob(pattern.c_str(), GLOB_NOSORT, nullptr, &found);
  Words paths(found.gl_pathv, found.gl_pathv + found.gl_pathc);
  globfree(&found);
  return paths;
}

Words PathsBelow(const std::string& folder) {
  Words paths;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator next(folder, error), end;
       !error && next != end; next.increment(error)) {
    const std::string name = next->path().filename();
    if (name == kBytecodeFolder || name == ".git") next.disable_recursion_pending();
    paths.push_back(next->path());
  }
  return paths;
}

}  // namespace

ImpliedInputs::ImpliedInputs(Graph& graph, Record& record, Versions& versions)
    : graph_(graph),
      record_(record),
      versions_(versions),
      began_(Now().time_since_epoch() + UnixOffset()),
      folders_(versions, [this](const std::string& path) {
        return IsWithin(path, folder_) && IsProduct(ShortestPath(folder_, path));
      }) {}

absl::Status ImpliedInputs::Describe(NodeId task, Implied& implied, std::string& awaited) {
  const NameLookup& lookup = LookupOf(task);
  const Names names = NamesOf(task);
  implied = ModulesOf(task);
  stamps_.clear();
  for (const std::string& name : names.variables) {
    if (!CountsIfNamed(name, graph_.pipeline(), graph_.SettingsOf(task))) continue;
    const std::string value = absl::StrReplaceAll(lookup.ValueOf(name), {{folder_, "\n."}});
    AddInput(implied, name, Implied::VARIABLE).set_digest(Digest::Of({name, value}).text());
  }
  absl::Status status;
  for (const auto& [name, named] : names.paths) {
    if (named.has_modules()) {
      if (const std::optional<Digest> digest = DigestOfModules(named))
        AddInput(implied, name, Implied::MODULES).set_digest(digest->text());
    } else if (IsIgnored(task, named)) {
      AddInput(implied, name, KindOf(named)).set_state(Implied::IGNORED);
    } else if (const Look& look = LookAt(named); !look.files.empty()) {
      const absl::StatusOr<Digest> digest = DigestOf(named, awaited);
      status.Update(digest.status());
      AddInput(implied, name, KindOf(named)).set_digest(digest.value_or(Digest()).text());
      stamps_[name] = look.stamps.sum;
    }
  }
  return status;
}

void ImpliedInputs::OnRun(NodeId task, const Implied& implied) {
  started_.erase(task);
  if (implied.inputs_size() > ModulesOf(task).inputs_size())
    started_[task] = {implied, std::move(stamps_)};
}

// A file that appears or vanishes during a task is its output. One that changes may also be the
// user's edit, so the task runs again, and only a second change shows an output.
Implied ImpliedInputs::OnSuccess(NodeId task, const Implied& last) {
  looks_.clear();
  folders_.NoticeInstalls();
  auto started = started_.extract(task);
  Start start = started ? std::move(started.mapped()) : Start{ModulesOf(task), {}};
  const Duration ready = graph_.task(task).ready;
  Names names = NamesOf(task);
  // A new folder is a further place for the words of the scripts.
  if (std::ranges::any_of(names.paths, [this](const auto& entry) {
        return entry.second.kind <= PathKind::kCode && LookAt(entry.second).is_folder;
      })) {
    LookupOf(task).Forget();
    scanned_.clear();
    names = NamesOf(task);
  }
  for (const auto& [name, named] : names.paths) {
    const auto find = [&name = name, &named = named](auto& inputs) {
      return std::ranges::find_if(inputs, [&](const Implied::Input& input) {
        return input.name() == name && (input.kind() >= Implied::MODULES) == named.has_modules();
      });
    };
    auto& inputs = *start.implied.mutable_inputs();
    const auto known = find(inputs);
    if (named.has_modules()) {
      if (known == inputs.end() && DigestOfModules(named))  // The task has installed them.
        AddInput(start.implied, name, Implied::MODULES).set_state(Implied::IGNORED);
      continue;
    }
    if (known != inputs.end() && known->state() == Implied::IGNORED) continue;
    const Look& look = LookAt(named);
    // An earlier driver may have started the task before this one took its first look.
    const bool is_unseen = ready > Duration{0} && ready < began_ && look.stamps.changed > ready;
    if (known == inputs.end() ? look.files.empty()
                              : look.stamps.sum == start.stamps[name] && !is_unseen)
      continue;
    const auto before = find(last.inputs());
    const Implied::State state = before == last.inputs().end() ? Implied::KNOWN : before->state();
    const bool is_output = known == inputs.end() || look.files.empty() || IsIgnored(task, named) ||
                           state == Implied::IGNORED ||
                           (state == Implied::CHANGED && !IsSourceCode(named));
    Implied::Input& input =
        known == inputs.end() ? AddInput(start.implied, name, KindOf(named)) : *known;
    input.set_state(is_output ? Implied::IGNORED : Implied::CHANGED);
    input.clear_digest();
    if (is_output) written_.emplace(graph_.dag()[task].stage, named.path);
  }
  return std::move(start.implied);
}

Words ImpliedInputs::OutsideFilesOf(NodeId task) {
  Words paths;
  if (!graph_.pipeline().is_strict || !graph_.SettingsOf(task).spec.inherits()) return paths;
  const Dag& dag = graph_.dag();
  AddOutsideFiles(task, NamesOf(task), paths);
  for (const NodeId parent : dag[task].parents) {
    if (dag[parent].type != Vertex::Type::kFiles) continue;
    for (const std::string& path : graph_.inputs()[parent].paths()) {
      if (graph_.inputs()[parent].use != Input::Use::kWatch || !path.starts_with('/')) break;
      paths.push_back(path);
    }
  }
  // The scripts of the other tasks may still be written, so the lasting lookup must not read them.
  NameLookup lookup = NewLookup(task);
  const auto& all = dag[EndOf(dag[task].stage)].parents;
  for (const NodeId other : std::span(all).first(std::min(all.size(), client::kListedTasksMax))) {
    if (!dag[other].is_task() || !dag[other].is_open() || !dag[other].is_wanted ||
        graph_.task(other).settings != graph_.task(task).settings)
      continue;
    const std::string script = ScriptOf(graph_.pipeline(), graph_.task(other));
    AddOutsideFiles(other, lookup.OfCommand(client::WordsOfShellScript(script)), paths);
  }
  for (const char* variable : kModuleVariables) {
    for (const std::string& folder : lookup.FoldersOf(variable)) AddModuleFiles(folder, paths);
  }
  return paths;
}

// A task in the pipeline's folder finds its data there, and the host compares that folder itself.
void ImpliedInputs::AddOutsideFiles(NodeId task, const Names& names, Words& paths) {
  std::set<std::string> outputs;
  if (rows::Success last; record_.successes().FindFor(graph_.task(task), last)) {
    for (const Implied::Input& input : last.implied().inputs()) {
      if (input.state() == Implied::IGNORED) outputs.insert(input.name());
    }
  }
  for (const auto& [name, named] : names.paths) {
    if (named.kind == PathKind::kPackage) AddModuleFiles(PathIn(folder_, named.path), paths);
    const bool is_inside = !named.path.starts_with('/') && !graph_.SettingsOf(task).has_scratch();
    if ((is_inside && named.kind != PathKind::kCode) || named.kind >= PathKind::kFolder ||
        outputs.contains(name) || IsIgnored(task, named))
      continue;
    if (named.kind != PathKind::kGlob) {
      const std::string path = PathIn(folder_, named.path);
      paths.push_back(name.ends_with(client::kInPath) ? ProgramPath(path) : path);
    } else if (paths.size() < kListedFilesMax) {
      for (std::string& path : MatchesOfGlob(PathIn(WithEscapes(folder_), named.path)))
        paths.push_back(std::move(path));
    }
  }
}

// Each host may have built the compiled modules for itself.
void ImpliedInputs::AddModuleFiles(const std::string& folder, Words& paths) {
  const auto [known, is_new] = module_files_.try_emplace(folder);
  for (const std::string& name : is_new ? ModulesIn(folder) : Words()) {
    const std::string path = ShortestPath(folder_, JoinPath(folder, name));
    if ((client::HasScriptEnding(name) || name.ends_with(".pm")) && !IsProduct(path) &&
        known->second.size() < kListedFilesMax)
      known->second.push_back(PathIn(folder_, path));
  }
  paths.insert(paths.end(), known->second.begin(), known->second.end());
}

client::NameLookup& ImpliedInputs::LookupOf(NodeId task) {
  const uint32_t number = graph_.task(task).settings;
  if (const auto known = lookups_.find(number); known != lookups_.end()) return known->second;
  return lookups_.emplace(number, NewLookup(task)).first->second;
}

// The digest of a folder covers its modules, except for the products.
client::NameLookup ImpliedInputs::NewLookup(NodeId task) {
  const Settings& settings = graph_.SettingsOf(task);
  return NameLookup(settings.spec,
                    {.folder = folder_,
                     .has_scratch = settings.has_scratch(),
                     .omits_module = [this](const std::string& path) { return !IsProduct(path); }});
}

// Leaves out the task's own products and its declared files.
client::Names ImpliedInputs::NamesOf(NodeId id) {
  const TaskNode& task = graph_.task(id);
  Names names = NamesOfScripts(id);
  AddEnvironments(LookupOf(id), graph_.SettingsOf(id), folders_, names);
  if (!task.each.empty()) {
    const bool is_folder = S_ISDIR(Stamp::Of(PathIn(folder_, task.each)).mode);
    names.Add(task.each, {task.each, is_folder ? PathKind::kFolder : PathKind::kData});
  }
  std::set<std::string_view> declared;
  for (const NodeId parent : graph_.dag()[id].parents) {
    if (graph_.dag()[parent].type == Vertex::Type::kFiles && !names.paths.empty())
      declared.insert(graph_.inputs()[parent].pattern);
  }
  std::erase_if(names.paths, [&](const auto& entry) {
    const std::string& path = entry.second.path;
    return declared.contains(path) || record_.folder().IsRemote(path) ||
           std::ranges::any_of(task.products_in_place,
                               std::bind_front(IsWithin, std::string_view(path)));
  });
  return names;
}

client::Names ImpliedInputs::NamesOfScripts(NodeId task) {
  NameLookup& lookup = LookupOf(task);
  std::deque<Scan> own;
  std::vector<const Scan*> scans;
  for (const NodeId parent : graph_.dag()[task].parents) {
    if (graph_.dag()[parent].type != Vertex::Type::kFiles) continue;
    const bool is_shared = graph_.dag()[parent].children.size() > 1;
    if (is_shared && !scanned_.contains(parent)) scanned_[parent] = ScanOf(parent, lookup);
    scans.push_back(is_shared ? &scanned_[parent] : &own.emplace_back(ScanOf(parent, lookup)));
  }
  const std::string script = ScriptOf(graph_.pipeline(), graph_.task(task));
  const client::ScriptWords words = client::WordsOfShellScript(script);
  Names names = lookup.OfCommand(words, [&](const std::string& path) {
    const auto has = [&path](const Scan* scan) { return scan->files.contains(path); };
    return std::ranges::any_of(scans, has) &&
           (words.scripts.contains(path) || words.scripts.contains("./" + path) || IsScript(path));
  });
  names.variables.merge(lookup.VariablesIn(script));
  for (const Scan* const scan : scans) names.Add(scan->names);
  return names;
}

// A temporary product may be gone at the next run, so its names must not count.
ImpliedInputs::Scan ImpliedInputs::ScanOf(NodeId input, NameLookup& lookup) {
  Scan scan;
  const TemporaryNames& temporary = graph_.inputs().TemporariesOf(input);
  for (const std::string& path : graph_.inputs()[input].paths()) {
    if (record_.FindFile(path) == nullptr || path.ends_with('/') || temporary.contains(path) ||
        record_.folder().IsRemote(path))
      continue;
    scan.files.insert(path);
    if (IsScript(path)) scan.names.Add(lookup.OfScript(path));
  }
  return scan;
}

// REQUIRES: the record has the file.
bool ImpliedInputs::IsScript(const std::string& path) {
  return client::HasScriptEnding(path) ||
         ((record_.FindFile(path)->version.stamp.mode & S_IXUSR) != 0 &&
          client::IsProgram(PathIn(folder_, path)));
}

// A product counts only if the task comes behind its producer.
bool ImpliedInputs::IsIgnored(NodeId task, const NamedPath& named) {
  const Dag& dag = graph_.dag();
  if (written_.contains({dag[task].stage, named.path})) return true;
  if (named.kind == PathKind::kGlob || named.path.starts_with('/')) return false;
  if (IsWithin(named.path, ".fanmill")) return true;
  const Record::File* const file = record_.FindFile(named.path);
  const NodeId producer = graph_.ProducerOf(named.path);
  if (producer == kNoNode) return file != nullptr && file->stage >= 0;
  return !dag[producer].has_succeeded() || graph_.SettingsOf(producer).is_temporary ||
         (file != nullptr && file->kind != rows::File::PRODUCT) ||
         (!graph_.pipeline().is_plain() && dag[producer].stage >= dag[task].stage);
}

bool ImpliedInputs::IsProduct(const std::string& path) {
  return !path.starts_with('/') &&
         (record_.StageOfFile(path) >= 0 || graph_.ProducerOf(path) != kNoNode);
}

ImpliedInputs::Look& ImpliedInputs::LookAt(const NamedPath& named) {
  const auto [known, is_new] = looks_.try_emplace(named.path);
  Look& look = known->second;
  if (!is_new) return look;
  const bool is_one_file = named.kind == PathKind::kData || named.kind == PathKind::kCode;
  Words paths = is_one_file ? Words{named.path}
                : named.kind == PathKind::kGlob
                    ? MatchesOf(PathIn(WithEscapes(folder_), named.path))
                    : PathsBelow(PathIn(folder_, named.path));
  std::ranges::sort(paths);
  // The products in a folder that a stage above has returned are its only content.
  const bool takes_products =
      is_one_file || (named.kind == PathKind::kFolder && IsProduct(named.path));
  for (std::string& path : paths) {
    if (!is_one_file) path = ShortestPath(folder_, path);
    const Stamp stamp = Stamp::Of(PathIn(folder_, path));
    look.is_folder = is_one_file && S_ISDIR(stamp.mode);
    if (!S_ISREG(stamp.mode) || (!takes_products && IsProduct(path))) continue;
    versions_.ForgetIfChanged(path, stamp);
    look.stamps.Add(path, stamp);
    look.files.push_back(std::move(path));
  }
  return look;
}

absl::StatusOr<Digest> ImpliedInputs::DigestOf(const NamedPath& named, std::string& awaited) {
  Look& look = LookAt(named);
  if (look.digest) return *look.digest;
  // A program of an environment has the path of that copy in its first line.
  const std::string whole = PathIn(folder_, named.path);
  const std::string prefix = named.kind == PathKind::kCode ? client::EnvironmentOf(whole) : "";
  if (!prefix.empty()) {
    if (const std::string text = client::TextOfScript(whole); !text.empty())
      return *(look.digest = Digest::Of({absl::StrReplaceAll(text, {{prefix, ""}})}));
  }
  std::string packed;
  absl::Status status;
  for (const std::string& path : look.files) {
    const absl::StatusOr<FileVersion> version = versions_.OfImplied(path);
    if (absl::IsUnavailable(version.status())) {
      status = version.status();
      awaited = path;
    }
    // The task's host may be able to read a file that this machine cannot.
    PackValue(path == named.path ? "" : BaseName(path), packed);
    PackValue(version.ok() ? version->digest.text()
                           : absl::StrCat(Stamp::Of(PathIn(folder_, path)).modified_ns),
              packed);
  }
  RETURN_IF_ERROR(status);
  return *(look.digest = Digest::Of({packed}));
}

std::optional<Digest> ImpliedInputs::DigestOfModules(const NamedPath& named) {
  const std::string path = PathIn(folder_, named.path);
  return named.kind == PathKind::kPackage ? folders_.OfFolders({path})
                                          : folders_.OfEnvironment(path);
}

// These count for each task.
const Implied& ImpliedInputs::ModulesOf(NodeId task) {
  const auto [known, is_new] = modules_.try_emplace(graph_.task(task).settings);
  Implied& implied = known->second;
  if (!is_new) return implied;
  const NameLookup& lookup = LookupOf(task);
  for (const char* name : kModuleVariables) {
    if (const std::optional<Digest> digest = folders_.OfFolders(lookup.FoldersOf(name)))
      AddInput(implied, name, Implied::MODULES).set_digest(digest->text());
  }
  for (const auto& [name, value] : RegionalSettings(lookup))
    AddInput(implied, name, Implied::VARIABLE).set_digest(Digest::Of({name, value}).text());
  return implied;
}

}  // namespace fanmill::pipeline
