#include "cli/local/find_program.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <optional>
#include <string>

#include "batch/output/hints.h"
#include "lib/command/template.h"
#include "lib/core/handlers.h"
#include "worker/exec/executor.h"
#include "worker/process/spawn.h"

namespace fanmill::cli {

absl::Status FindProgram(const v1::Spec& spec) {
  std::optional<std::string> program;
  if (spec.handler() == "exec") program = Template(RecipeOf(spec)).program();
  if (spec.handler() == kToolHandler && !spec.shell()) program = spec.argv(0);
  if (!program.has_value() || !spec.software().image().empty()) return absl::OkStatus();
  std::string search = std::getenv("PATH") == nullptr ? kDefaultSearchPath : std::getenv("PATH");
  for (const std::string& variable : spec.env()) {
    if (variable.starts_with("PATH=")) search = variable.substr(5);
  }
  if (const std::string& folder = spec.software().folder(); !folder.empty()) {
    // The scripts of the activation may change the PATH.
    if (access((folder + "/etc/conda/activate.d").c_str(), F_OK) == 0) return absl::OkStatus();
    search.insert(0, folder + "/bin:");
  }
  const Resolved resolved = Resolve(*program, search, spec.cwd());
  if (resolved.failure.error == ENOENT) {
    const std::string advice = BashFunctionAdvice(*program, OwnEnvironment());
    if (!advice.empty()) return absl::InvalidArgumentError(advice);
  }
  const SpawnFailure failure =
      resolved.failure.error == 0 ? CheckInterpreter(resolved.path) : resolved.failure;
  if (failure.error == 0) return absl::OkStatus();
  client::Result result;  // Each task would end like this.
  result.status = v1::NOT_STARTED;
  result.err = failure.text;
  std::string text = failure.text;
  for (const Problem& hint : HintsFor({spec, "", result})) {
    if (hint.cause == "no_path") text += "; " + hint.text;
  }
  return absl::InvalidArgumentError(text);
}

}  // namespace fanmill::cli
