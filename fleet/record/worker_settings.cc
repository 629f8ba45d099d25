#include "fleet/record/worker_settings.h"

#include <algorithm>
#include <map>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "lib/core/printable.h"
#include "lib/core/resources.h"
#include "lib/core/size_text.h"
#include "lib/net/free_ports.h"
#include "lib/os/usable_memory.h"

namespace fanmill::fleet {
namespace {

constexpr char kInLoginShell[] = R"sh(exec "$(command -v bash || echo sh)" -lc "$0" setup "$@")sh";
// A function has its own arguments, so the setup cannot change those of the worker. The worker
// learns which exported variables the setup has changed, removed or assigned. R200
constexpr char kSetUpAndStart[] = R"sh(fanmill_before=$(export -p)
fanmill_setup() { eval "shift; $1"; }
fanmill_setup "$1" </dev/null || { echo "the commands of --setup failed with exit code $?" >&2; exit 5; }
fanmill_after=$(export -p) fanmill_end='
'
export FANMILL_SETUP_VARIABLES="$(set +ex -f; IFS=$fanmill_end
  has() { case $IFS$1$IFS in (*"$IFS$line$IFS"*) ;; (*) return 1 ;; esac; }
  for line in $fanmill_before $fanmill_after; do
    case $line in ('export '* | 'declare -'*) name=${line%%=*}; name=${name##* } ;; (*) continue ;; esac
    case " $1" in (*[!A-Za-z0-9_]"$name="*) ;; (*) ! has "$fanmill_before" || ! has "$fanmill_after" || continue ;; esac
    printf '%s ' "$name"
  done)"
unset fanmill_before fanmill_after fanmill_end
shift; exec "$@")sh";

// Returns what the option sets, such as "--memory" or "--tool NAME".
std::string SubjectOf(const OptionValue& option) {
  if (option.name == "--open" || option.name == "--close")
    return absl::StrCat("--open ", absl::StripSuffix(option.value, ":rw"));
  if (option.name != "--tool" && option.name != "--offer") return option.name;
  return absl::StrCat(option.name, " ", option.value.substr(0, option.value.find('=')));
}

}  // namespace

bool IsWorkerOption(const std::string& name) {
  return std::ranges::any_of(kWorkerOptions,
                             [&name](const WorkerOption& option) { return name == option.name; });
}

WorkerSettings WorkerSettings::KeptBeside(const WorkerSettings& later) const {
  WorkerSettings kept{later.setup.empty() ? setup : "", options};
  std::erase_if(kept.options, [&later](const OptionValue& option) {
    return std::ranges::count(later.options, SubjectOf(option), SubjectOf) > 0;
  });
  return kept;
}

WorkerSettings WorkerSettings::With(const WorkerSettings& later) const {
  WorkerSettings both = KeptBeside(later);
  both.setup += later.setup;
  both.options.insert(both.options.end(), later.options.begin(), later.options.end());
  return both;
}

WorkerSettings WorkerSettings::Without(const std::vector<std::string>& names) const {
  WorkerSettings rest = *this;
  std::erase_if(rest.options,
                [&](const auto& each) { return std::ranges::count(names, each.name) > 0; });
  return rest;
}

WorkerSettings WorkerSettings::Sorted() const {
  std::map<std::string, OptionValue> last;
  for (const OptionValue& option : options) {
    last[SubjectOf(option) + (option.name == "--tag" ? option.value : "")] = option;
  }
  WorkerSettings sorted{setup, {}};
  for (const auto& [subject, option] : last) sorted.options.push_back(option);
  return sorted;
}

std::vector<std::string> WorkerSettings::ValuesOf(const std::string& option) const {
  std::vector<std::string> values;
  for (const auto& [name, value] : options) {
    if (name == option) values.push_back(value);
  }
  return values;
}

std::set<std::string> WorkerSettings::Tags() const {
  Resources resources;
  for (const std::string& tags : ValuesOf("--tag")) resources.AddTags(tags);
  return {resources.tags.begin(), resources.tags.end()};
}

std::string WorkerSettings::CheckValues() const {
  Resources resources;
  for (const auto& [name, value] : options) {
    std::string error;
    if (name == "--offer") error = resources.AddOffer(value);
    if (name == "--tag") error = resources.AddTags(value);
    if (name == "--serve-ports" && !CheckPortRange(value).empty())
      error = "--serve-ports: " + CheckPortRange(value);
    if (name == "--serve" && value != "yes" && value != "no") {
      error = absl::StrCat("invalid value '", Printable(value, kTypedBytesShown),
                           "' for --serve (expected yes or no)");
    }
    const std::string_view mode = std::string_view(value).substr(value.rfind(':') + 1);
    if (name == "--open" && mode != value && mode != "rw" &&
        mode.find_first_not_of("orwx") == mode.npos) {
      error = absl::StrCat("invalid value '", Printable(value, kTypedBytesShown),
                           "' for --open (expected DIR, which is read-only, or DIR:rw)");
    }
    if (name == "--memory" && !ParseSize(value).has_value()) {
      error = absl::StrCat("invalid memory size '", Printable(value, kTypedBytesShown),
                           "' (expected a number and a unit, such as 512M or 60G)");
    }
    if (!error.empty()) return error;
  }
  return "";
}

void WorkerSettings::WriteLines(
    const char* option_key,
    const std::function<void(const char*, const std::string&)>& write) const {
  if (!setup.empty()) write("setup", setup);
  for (const auto& [name, value] : options) {
    write(option_key, name);
    write(option_key, value);
  }
}

void WorkerSettings::ReadLine(const char* option_key, const std::string& key,
                              const std::string& text) {
  if (key == "setup") setup = text;
  if (key != option_key) return;
  const bool is_value = !options.empty() && options.back().value.empty();
  (is_value ? options.back().value : options.emplace_back().name) = text;
}

WorkerSettings ShareOfMachine(WorkerSettings settings, uint32_t number, uint32_t workers) {
  if (number > 1) {
    settings = settings.Without({"--offer"});
    settings.options.push_back({"--offer", "gpu=none"});
  }
  if (workers <= 1) return settings;
  const std::vector<std::string> typed = settings.ValuesOf("--memory");
  const uint64_t bytes = typed.empty() ? UsableMemory() : ParseSize(typed.back()).value_or(0);
  if (bytes == 0) return settings;
  const uint64_t kib = std::max<uint64_t>(bytes / workers / 1024, 1);
  settings = settings.Without({"--memory"});
  settings.options.push_back({"--memory", FormatSize(kib * 1024)});
  return settings;
}

std::vector<std::string> WithSettings(std::vector<std::string> argv, const WorkerSettings& settings,
                                      const std::string& after_login) {
  for (const auto& [name, value] : settings.options) argv.insert(argv.end(), {name, value});
  if (settings.setup.empty()) return argv;
  argv.insert(argv.begin(),
              {"/bin/sh", "-c", kInLoginShell, after_login + kSetUpAndStart, settings.setup});
  return argv;
}

}  // namespace fanmill::fleet
