#include "worker/exec/grant.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/handlers.h"
#include "lib/core/size_text.h"
#include "lib/os/landlock.h"
#include "worker/exec/job_attempt.h"
#include "worker/gang/part_command.h"
#include "worker/process/activation.h"
#include "worker/process/gpus.h"

namespace fanmill {
namespace {

// Sets the variable unless the batch does. A tool of the worker gets no variables of the batch.
void SetDefault(const pb::Spec& spec, const std::string& name, const std::string& value,
                Variables& task) {
  if (!HasCommand(spec.handler()) || !FindVariable(spec.env(), name).has_value())
    SetVariable(task, name, value);
}

// R209
bool NeedsContainer(const RunTasks& work) {
  return work.workplace != nullptr && work.workplace->software != nullptr &&
         !work.workplace->software->words.empty();
}

// Each mpirun would bind its ranks to the host's first cores, even outside its affinity mask.
void UnbindRanks(Variables& task) {
  for (const char* name : kMpiBindingVariables) {
    if (!FindVariable(task, name).has_value()) SetVariable(task, name, "none");
  }
}

void DescribeCpus(const pb::Spec& spec, const Grant& grant, Variables& task) {
  if (grant.cpus != 0) SetDefault(spec, "FANMILL_CPUS", std::to_string(grant.cpus), task);
  const int64_t cpus = grant.pinned.empty() ? grant.cpus : std::ssize(grant.pinned);
  if (cpus != 0)
    SetDefault(spec, "OMP_NUM_THREADS", std::to_string(grant.cpus != 0 ? grant.cpus : cpus), task);
  static const int64_t cpus_of_host = sysconf(_SC_NPROCESSORS_ONLN);
  if (cpus != 0 && cpus < cpus_of_host) UnbindRanks(task);
}

// The fraction is rounded down, so that the shares of one item never add up to more than 1. R242
void DescribeShare(const std::string& resource, const ItemShare& share, Variables& task) {
  const std::string name = "FANMILL_SHARE_" + absl::AsciiStrToUpper(resource);
  if (resource != share.resource) return EraseVariable(task, name);
  const uint32_t millionths = 1'000'000 / share.tasks;
  SetVariable(task, name, absl::StrCat(millionths / 1e6));
}

// Java ignores $TMPDIR and $HOME, and its own choices are closed. The task's options win. R302
void DescribeFoldersToJava(Variables& task) {
  SetVariable(task, "JAVA_TOOL_OPTIONS",
              absl::StrCat("-Djava.io.tmpdir=\"", FindVariable(task, "TMPDIR").value_or(""),
                           "\" -Duser.home=\"", FindVariable(task, "HOME").value_or(""), "\" ",
                           FindVariable(task, "JAVA_TOOL_OPTIONS").value_or("")));
}

Command WithTaskVariables(Command command, const RunTasks& work,
                          const Variables& worker_environment) {
  if (work.workplace != nullptr) {
    command.stdin_fd = work.workplace->stdin_fd;
    if (work.workplace->ruleset != nullptr) command.ruleset = work.workplace->ruleset->fd();
    for (const std::string& entry : work.workplace->env) {
      const size_t equals = entry.find('=');
      const std::string name = entry.substr(0, equals), value = entry.substr(equals + 1);
      name.starts_with("FANMILL_") ? SetVariable(command.env, name, value)
                                   : SetDefault(*work.spec, name, value, command.env);
    }
    if (command.ruleset >= 0) DescribeFoldersToJava(command.env);
  }
  if (const std::string marks = MarksOf(work); !marks.empty())
    SetVariable(command.env, "FANMILL_JOB_MARKS", marks);
  if (work.grant == nullptr) return command;
  DescribeCpus(*work.spec, *work.grant, command.env);
  command.cpus = work.grant->pinned;
  command.memory_bytes = work.grant->memory_bytes;
  if (work.grant->memory_bytes != 0) {
    SetVariable(command.env, "FANMILL_MEMORY", std::to_string(work.grant->memory_bytes));
  }
  for (const auto& [resource, items] : work.grant->items) {
    const std::string list = absl::StrJoin(items, ",");
    SetVariable(command.env, "FANMILL_RESOURCE_" + absl::AsciiStrToUpper(resource), list);
    DescribeShare(resource, work.grant->share, command.env);
    if (resource == kGpuResource) SelectGpus(list, worker_environment, command.env);
  }
  return command;
}

Command AsPart(Command command, const RunTasks& work,
               const Variables& worker_environment) {  // R284
  GangPart part{*work.place, static_cast<uint32_t>(work.tasks.front().task)};
  const Variables entries = VariablesOfPart(part.place, part.number, command.env);
  for (const std::string& entry : entries) {
    EraseVariable(command.env, entry.substr(0, entry.find('=')));
    command.env.push_back(entry);
  }
  if (work.spec->gang().mpi()) {
    part.mpi_slots = std::max(work.spec->needs().cpus(), 1u);
    SetDefault(*work.spec, "OMP_NUM_THREADS", "1", command.env);
    UnbindRanks(command.env);  // Open MPI refuses to bind more ranks than a host has whole cores.
  }
  if (NeedsContainer(work)) {
    Activation software = *work.workplace->software;
    software.batch_env.insert(software.batch_env.end(), entries.begin(), entries.end());
    command = InContainer(std::move(command), software, worker_environment);
  }
  if (part.count() == 1 && part.mpi_slots == 0) return command;
  part.command = std::move(command);
  return WrapPart(std::move(part), worker_environment);
}

}  // namespace

Command WithGrant(Command command, const RunTasks& work, const Variables& worker_environment) {
  command = WithTaskVariables(std::move(command), work, worker_environment);
  if (work.place != nullptr) return AsPart(std::move(command), work, worker_environment);
  if (!NeedsContainer(work)) return command;
  return InContainer(std::move(command), *work.workplace->software, worker_environment);
}

std::string MemoryExcessText(const Grant& grant) {
  return "used more than --memory " + FormatSize(grant.memory_bytes);
}

std::string MemoryNote(const Grant& grant) {
  return "fanmill: killed: it " + MemoryExcessText(grant) + "\n";
}

}  // namespace fanmill
