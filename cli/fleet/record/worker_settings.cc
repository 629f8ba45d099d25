#include "cli/fleet/record/worker_settings.h"

#include <algorithm>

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

std::vector<std::string> WithSettings(std::vector<std::string> argv,
                                      const WorkerSettings& settings) {
  argv.insert(argv.end(), settings.options.begin(), settings.options.end());
  if (settings.setup.empty()) return argv;
  argv.insert(argv.begin(), {"/bin/sh", "-c", kInLoginShell, kSetUpAndStart, settings.setup});
  return argv;
}

}  // namespace fanmill::fleet
