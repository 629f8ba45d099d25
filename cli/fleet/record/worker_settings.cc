#include "cli/fleet/record/worker_settings.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/printable.h"
#include "lib/core/resources.h"
#include "lib/core/size_text.h"
#include "lib/os/usable_memory.h"

namespace fanmill::fleet {
namespace {

constexpr char kInLoginShell[] = R"sh(exec "$(command -v bash || echo sh)" -lc "$0" setup "$@")sh";
// A function has its own arguments, so the setup cannot change those of the worker.
constexpr char kSetUpAndStart[] =
    R"sh(fanmill_setup() { eval "shift; $1"; }; fanmill_setup "$1" </dev/null || )sh"
    R"sh({ echo "the commands of --setup failed with exit code $?" >&2; exit 5; }; )sh"
    R"sh(shift; exec "$@")sh";

}  // namespace

bool IsWorkerOption(const std::string& name) {
  return std::ranges::any_of(kWorkerOptions,
                             [&name](const WorkerOption& option) { return name == option.name; });
}

bool IsNewerOption(const std::string& name) { return name == "--cache" || name == "--cache-size"; }

bool WorkerSettings::IsSameAs(const WorkerSettings& other) const {
  return setup == other.setup && MergedOptions({}, *this) == MergedOptions({}, other);
}

std::vector<std::string> WorkerSettings::ValuesOf(const std::string& option) const {
  std::vector<std::string> values;
  for (size_t i = 0; i + 1 < options.size(); i += 2) {
    if (options[i] == option) values.push_back(options[i + 1]);
  }
  return values;
}

WorkerSettings WorkerSettings::Without(const std::vector<std::string>& names) const {
  WorkerSettings rest{setup, {}};
  for (size_t i = 0; i + 1 < options.size(); i += 2) {
    if (std::ranges::count(names, options[i]) > 0) continue;
    rest.options.insert(rest.options.end(), {options[i], options[i + 1]});
  }
  return rest;
}

std::string WorkerSettings::CheckResources() const {
  Resources resources;
  for (size_t i = 0; i + 1 < options.size(); i += 2) {
    const std::string& value = options[i + 1];
    std::string error;
    if (options[i] == "--offer") error = resources.AddOffer(value);
    if (options[i] == "--tag") error = resources.AddTags(value);
    if (options[i] == "--memory" && !ParseSize(value).has_value()) {
      error = absl::StrCat("invalid memory size '", Printable(value, kTypedBytesShown),
                           "' (expected a number and a unit, such as 512M or 60G)");
    }
    if (!error.empty()) return error;
  }
  return "";
}

std::vector<std::string> MergedOptions(const WorkerSettings& earlier, const WorkerSettings& later) {
  std::vector<std::string> all =
      later.ValuesOf("--tag").empty() ? earlier.options : earlier.Without({"--tag"}).options;
  all.insert(all.end(), later.options.begin(), later.options.end());
  std::map<std::pair<std::string, std::string>, std::string> values;
  for (size_t i = 0; i + 1 < all.size(); i += 2) {
    const std::string& value = all[i + 1];
    const bool is_named = all[i] == "--tool" || all[i] == "--offer";
    const std::string name = is_named ? value.substr(0, value.find('=')) : "";
    values[{all[i], all[i] == "--tag" ? value : name}] = value;
  }
  std::vector<std::string> merged;
  for (const auto& [key, value] : values) merged.insert(merged.end(), {key.first, value});
  return merged;
}

WorkerSettings ShareOfMachine(WorkerSettings settings, uint32_t number, uint32_t workers) {
  if (number > 1) {
    settings = settings.Without({"--offer"});
    settings.options.insert(settings.options.end(), {"--offer", "gpu=none"});
  }
  if (workers <= 1) return settings;
  const std::vector<std::string> typed = settings.ValuesOf("--memory");
  const uint64_t bytes = typed.empty() ? UsableMemory() : ParseSize(typed.back()).value_or(0);
  if (bytes == 0) return settings;
  const uint64_t kib = std::max<uint64_t>(bytes / workers / 1024, 1);
  settings = settings.Without({"--memory"});
  settings.options.insert(settings.options.end(), {"--memory", FormatSize(kib * 1024)});
  return settings;
}

std::vector<std::string> WithSettings(std::vector<std::string> argv,
                                      const WorkerSettings& settings) {
  argv.insert(argv.end(), settings.options.begin(), settings.options.end());
  if (settings.setup.empty()) return argv;
  argv.insert(argv.begin(), {"/bin/sh", "-c", kInLoginShell, kSetUpAndStart, settings.setup});
  return argv;
}

}  // namespace fanmill::fleet
