#include "worker/exec/grant.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "lib/core/handlers.h"
#include "lib/core/size_text.h"
#include "worker/process/activation.h"
#include "worker/process/gpus.h"

namespace fanmill {
namespace {

Command WithTaskVariables(Command command, const RunTasks& work,
                          const Variables& worker_environment) {
  if (work.workplace != nullptr) {
    command.stdin_fd = work.workplace->stdin_fd;
    for (const std::string& entry : work.workplace->env) {
      const size_t equals = entry.find('=');
      SetVariable(command.env, entry.substr(0, equals), entry.substr(equals + 1));
    }
  }
  if (work.grant == nullptr) return command;
  for (const char* name : {"FANMILL_CPUS", "OMP_NUM_THREADS"}) {
    // A tool of the worker gets no variables of the batch.
    const bool is_set =
        HasCommand(work.spec->handler()) && FindVariable(work.spec->env(), name).has_value();
    if (work.grant->cpus == 0 || is_set) continue;
    SetVariable(command.env, name, std::to_string(work.grant->cpus));
  }
  command.memory_bytes = work.grant->memory_bytes;
  if (work.grant->memory_bytes != 0) {
    SetVariable(command.env, "FANMILL_MEMORY", std::to_string(work.grant->memory_bytes));
  }
  for (const auto& [resource, items] : work.grant->items) {
    const std::string list = absl::StrJoin(items, ",");
    SetVariable(command.env, "FANMILL_RESOURCE_" + absl::AsciiStrToUpper(resource), list);
    if (resource == kGpuResource) SelectGpus(list, worker_environment, command.env);
  }
  return command;
}

}  // namespace

Command WithGrant(Command command, const RunTasks& work, const Variables& worker_environment) {
  command = WithTaskVariables(std::move(command), work, worker_environment);
  if (!NeedsContainer(work)) return command;
  return InContainer(std::move(command), *work.workplace->software, worker_environment);
}

bool NeedsContainer(const RunTasks& work) {
  return work.workplace != nullptr && work.workplace->software != nullptr &&
         !work.workplace->software->words.empty();
}

std::string MemoryExcessText(const Grant& grant) {
  return "used more than --memory " + FormatSize(grant.memory_bytes);
}

std::string MemoryNote(const Grant& grant) {
  return "fanmill: killed: it " + MemoryExcessText(grant) + "\n";
}

}  // namespace fanmill
