#include "worker/process/activation.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/core/gpu_names.h"
#include "lib/core/printable.h"
#include "lib/core/range_set.h"

namespace fanmill {
namespace {

// A shell inside the container sets the task's variables. They thus appear on no command line, and
// a batch's PATH or HOME does not affect the runtime.
constexpr char kInsideContainer[] =
    R"(eval "$FANMILL_CONTAINER_SETUP"; unset FANMILL_CONTAINER_SETUP; exec "$@")";

bool IsNameForShell(const std::string& name) {
  return !name.empty() && !absl::ascii_isdigit(static_cast<unsigned char>(name[0])) &&
         std::ranges::all_of(name,
                             [](unsigned char c) { return c == '_' || absl::ascii_isalnum(c); });
}

// Both runtimes replace bytes that are not UTF-8, so the shell has to produce those.
void AppendShellWord(std::string& script, const std::string& word) {
  const bool is_text = IsUtf8(word);
  script += " '";
  for (const char c : word) {
    if (c == '\'') {
      script += R"('\'')";
    } else if (const auto byte = static_cast<unsigned char>(c); !is_text && byte >= 0x80) {
      absl::StrAppendFormat(&script, R"sh('"$(printf '\%o')"')sh", byte);
    } else {
      script += c;
    }
  }
  script += '\'';
}

bool DescribesTask(const std::string& name) {
  return name.starts_with("FANMILL_") || IsGpuVariable(name) || name == "CUDA_DEVICE_ORDER" ||
         name == "OMP_NUM_THREADS";
}

// Returns "0-3,8", as /proc prints it.
std::string CpuListText(const std::vector<uint32_t>& ids) {
  RangeSet set;
  for (const uint32_t id : ids) set.Add(id);
  std::string text;
  for (const auto& [begin, end] : set.ranges()) {
    absl::StrAppend(&text, text.empty() ? "" : ",", begin);
    if (end - begin > 1) absl::StrAppend(&text, "-", end - 1);
  }
  return text;
}

// runc and crun may reset the affinity mask, so the shell in the container restores it. R243
std::string PinAgainScript(const std::vector<uint32_t>& ids) {
  return absl::StrFormat(
      R"(; (while read -r key list; do [ "$key$list" != Cpus_allowed_list:%1$s ] || exit 0; done )"
      "</proc/self/status; exit 1) || taskset -pc %1$s $$ >/dev/null 2>&1 || echo 'fanmill: this "
      "task is not pinned, because its container has reset its CPUs; install taskset in the "
      "image' >&2",
      CpuListText(ids));
}

}  // namespace

Command InContainer(Command command, const Activation& software, const Variables& worker) {
  // The task's directory may be the home, whose Python packages would replace those of the image.
  std::string setup = "export PYTHONNOUSERSITE=1";
  if (command.umask >= 0) absl::StrAppendFormat(&setup, "; umask %03o", command.umask);
  if (!command.cpus.empty()) setup += PinAgainScript(command.cpus);
  std::string odd_entries;  // A shell cannot set these.
  const Variables task = std::exchange(command.env, worker);
  for (const std::string& entry : task) {
    const std::string name = entry.substr(0, entry.find('='));
    if (DescribesTask(name)) SetVariable(command.env, name, entry.substr(name.size() + 1));
    const bool is_given = FindVariable(software.batch_env, name).has_value();
    const bool is_default = !is_given && (name == "PYTHONUNBUFFERED" ||
                                          std::count(std::begin(kMpiBindingVariables),
                                                     std::end(kMpiBindingVariables), name) > 0);
    const bool enters =
        is_given || is_default || DescribesTask(name) || name == "TMPDIR" || name == "HOME";
    if (!enters) continue;
    if (!IsNameForShell(name)) {
      AppendShellWord(odd_entries, entry);
      continue;
    }
    const bool is_weak = is_default || std::ranges::count(software.weak_names, name) > 0;
    setup += is_weak ? "; [ ${" + name + "+1} ] || export" : "; export";
    AppendShellWord(setup, entry);
  }
  if (!std::ranges::all_of(command.argv, IsUtf8)) {
    setup += "; set --";
    for (const std::string& word : std::exchange(command.argv, {})) AppendShellWord(setup, word);
  }
  if (!odd_entries.empty()) {
    // env would read a program with "=" in its path as another variable.
    setup += R"(; case $1 in *=*) set -- nice -n 0 "$@"; esac; set -- /usr/bin/env --)" +
             odd_entries + R"( "$@")";
  }
  SetVariable(command.env, "FANMILL_CONTAINER_SETUP", setup);
  SetVariable(command.env, "FANMILL_CONTAINER_TMPDIR", FindVariable(task, "TMPDIR").value_or(""));
  SetVariable(command.env, "PWD", command.cwd);
  command.argv.insert(command.argv.begin(), {"/bin/sh", "-c", kInsideContainer, "container"});
  command.argv.insert(command.argv.begin(), software.words.begin(), software.words.end());
  return command;
}

}  // namespace fanmill
