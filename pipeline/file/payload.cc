#include "pipeline/file/payload.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/command/shell_quote.h"
#include "lib/command/strict_shell.h"
#include "lib/command/template.h"
#include "lib/core/limits.h"
#include "pipeline/file/ties.h"

namespace fanmill::pipeline {
namespace {

// A script that exceeds one argument travels in parts, which the shell joins.
constexpr size_t kScriptParts = 9;
constexpr char kJoinParts[] = R"(eval "set --; $1$2$3$4$5$6$7$8$9")";
constexpr char kJoinGuardedParts[] =
    R"(_old=$1; shift; eval "set -- \"\$_old\"; $1$2$3$4$5$6$7$8$9")";
static_assert(kScriptParts * kArgumentBytesMax >= kTaskPayloadBytesMax);

// Moves $_old below .fanmill/replaced. A part of the path gets a number if its name is taken, and
// only real folders serve as parents. The guard gets this text as $1, so no payload repeats it.
constexpr char kMoveAside[] =
    R"(umask 077; IFS=/; set -f; set -- $_old; t=.fanmill/replaced; )"
    R"(for p; do shift; mkdir -p "$t"; )"
    R"(p=$t/$p; t=$p n=1; while [ -h "$t" ] || ([ $# = 0 ] || [ ! -d "$t" ] && [ -e "$t" ]); )"
    R"(do t=$p.$((n+=1)); done; done; )"
    R"(mv -n "./$_old" "$t" && printf "fanmill: moved '%s' to '%s'\n" "$_old" "$t" >&2)";

// Returns the commands that /bin/sh runs before a script with scratch = false. They check the
// fence, and clear the paths of the products. A file there may be the user's, so it is kept.
std::string GuardOf(const Task& task) {
  return absl::StrCat("[ ! -e \"$", kFenceVariable, "\" ] || exit ", kGuardExitCode,
                      "; for _old in ", ShellQuote(task.products_in_place),
                      R"(; do while [ -e "$_old" ] || [ -h "$_old" ]; do )"
                      R"((eval "$1") || exit )",
                      kGuardExitCode, "; done; done; shift; ");
}

}  // namespace

size_t PackScript(std::string script, bool has_own_shell, bool has_scratch, NewTask& made) {
  Task& task = made.task;
  if (!has_scratch) {
    for (const std::string& pattern : made.ties.returned)
      task.products_in_place.push_back(WithoutEscapes(pattern));
    if (!has_own_shell) script.insert(0, GuardOf(task));
  }
  task.payload.clear();
  PackValue(task.id, task.payload);
  const size_t parts = script.size() <= kArgumentBytesMax ? 1 : kScriptParts;
  for (size_t i = 0; i < parts; ++i) {
    const size_t begin = std::min(i * kArgumentBytesMax, script.size());
    PackValue(std::string_view(script).substr(begin, kArgumentBytesMax), task.payload);
  }
  if (!has_scratch && has_own_shell) PackValue(GuardOf(task) + R"(exec "$@")", task.payload);
  return parts;
}

void RunPackedScript(size_t parts, Settings& settings) {
  Words words = settings.shell.empty() ? Words{"/bin/sh"} : settings.shell;
  const bool has_guard = !settings.has_scratch() && !settings.has_own_shell();
  const std::string join = has_guard ? kJoinGuardedParts : kJoinParts;
  words.insert(words.end(), {"-c", parts == 1 ? "{2}" : join});
  if (has_guard || parts > 1) words.push_back(words[0]);  // $0
  if (has_guard) words.emplace_back(kMoveAside);
  for (size_t i = 0; parts > 1 && i < parts; ++i) words.push_back(absl::StrCat("{", i + 2, "}"));
  if (!settings.has_scratch() && !has_guard) {
    words.insert(words.begin(),
                 {"/bin/sh", "-c", absl::StrCat("{", parts + 2, "}"), "/bin/sh", kMoveAside});
  }
  settings.spec.mutable_argv()->Assign(words.begin(), words.end());
  settings.spec.set_packed(true);
  settings.script_parts = parts;
}

Digest CommandDigest(const std::string& script, const Settings& settings, const Words& returned) {
  std::vector<std::string_view> parts = {script, settings.has_scratch() ? "scratch" : ""};
  parts.insert(parts.end(), returned.begin(), returned.end());
  if (!settings.shell.empty()) parts.emplace_back();  // No pattern is empty.
  parts.insert(parts.end(), settings.shell.begin(), settings.shell.end());
  // A lax shell gives the same result for other scripts, so its successes hold.
  if (settings.spec.strict() && MayHideFailure(script)) parts.insert(parts.end(), {"", "strict"});
  const Digest digest = Digest::Of(parts);
  return settings.counted_terms.empty() ? digest
                                        : Digest::Of({digest.view(), settings.counted_terms});
}

std::string ScriptOf(const Definition& pipeline, const Task& task) {
  const Settings& settings = pipeline.settings[task.settings];
  if (settings.script_parts == 0)
    return Template(RecipeOf(settings.spec)).Expand(task.payload, 1, 1).argv.back();
  const auto values = UnpackValues(task.payload).value_or(std::vector<std::string_view>());
  std::string script;
  for (size_t i = 1; i <= settings.script_parts; ++i) script += values.at(i);
  if (!settings.has_scratch() && !settings.has_own_shell()) script.erase(0, GuardOf(task).size());
  return script;
}

Words ReturnsOf(const Definition& pipeline, const Task& task) {
  const pb::Spec& spec = pipeline.settings[task.settings].spec;
  Ties ties;
  ties.returned = ExpandPaths(spec.files().returned(), RecipeOf(spec), task.payload, 1,
                              ValuesAre::kLiteralInPatterns);
  for (const std::string& path : task.products_in_place) ties.returned.push_back(WithEscapes(path));
  std::string key;
  CleanTies(pipeline.folder, true, ties, key).IgnoreError();  // The task has passed this before.
  return std::move(ties.returned);
}

}  // namespace fanmill::pipeline
