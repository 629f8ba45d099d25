// CommandMaker: the commands of one batch's tasks. What is the same for all of them, the
// environment and where the program is, is found once.
#ifndef FANMILL_WORKER_EXEC_EXEC_COMMAND_H_
#define FANMILL_WORKER_EXEC_EXEC_COMMAND_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "lib/command/strict_shell.h"
#include "lib/command/template.h"
#include "lib/core/local.h"
#include "worker/exec/directory_check.h"
#include "worker/exec/outside_check.h"
#include "worker/process/activation.h"
#include "worker/process/spawn.h"

namespace fanmill {

// Returns the start of an environment entry that all processes of the batch's tasks inherit.
std::string BatchMark(uint32_t batch);
// Returns the whole entry, which only the processes of this attempt have.
std::string AttemptMark(uint32_t batch, const TaskToRun& task);

class CommandMaker {
 public:
  // `worker_environment` is what tasks inherit, where the spec sets nothing else. `is_remote`: the
  // messages are for people on other hosts. `batch` is 0 for a tool of the worker.
  CommandMaker(uint32_t batch, std::shared_ptr<const pb::Spec> spec,
               const std::vector<std::string>& worker_environment, bool is_remote);

  const std::shared_ptr<const pb::Spec>& spec() const { return spec_; }

  // The next commands run in the folder and the software of the workplace, if it has them.
  void MoveTo(const Workplace* workplace);
  // Makes command() the one of this task in this slot.
  SpawnFailure Make(const TaskToRun& task, uint32_t slot);
  // Makes command() the one of a tool, which has no placeholders. `mark`: one more variable.
  SpawnFailure MakeTool(uint32_t slot, const std::string& mark);
  const Command& command() const { return command_; }
  DirectoryCheck& directory() { return directory_; }
  // Whether the task failed because a shell, or a program such as nice, did not find the program
  // that it had to start first. Then nothing of the task has run.
  bool LacksProgram(const TaskToRun& task, uint32_t slot, const TaskOutcome& outcome) const;

 private:
  std::string CheckSpec() const;
  Expanded Expand(const TaskToRun& task, uint32_t slot) const;
  // `task` is null for a tool.
  SpawnFailure CheckFiles(const TaskToRun* task);
  void MoveIntoSoftware(std::string& program) const;
  SpawnFailure FindProgram(const std::string& name);
  std::string HowToFind(const std::string& name) const;
  void MakeEnvironment(const std::vector<std::string>& worker_environment);
  void Activate(std::shared_ptr<const Activation> software);

  const uint32_t batch_;
  std::shared_ptr<const pb::Spec> spec_;
  Template template_;
  const StrictShell strict_{*spec_};
  DirectoryCheck directory_{*spec_};
  OutsideCheck outside_{*spec_};
  const bool is_remote_;
  Variables environment_;  // without the software and the variables of a task
  std::shared_ptr<const Activation> software_;
  std::weak_ptr<const Ruleset> ruleset_;  // of the workplace
  std::string search_path_;
  std::string spec_error_;
  std::string found_name_;  // whose path is in command_.program; empty: of none
  Command command_;
  size_t task_variables_ = 0;  // index of FANMILL_TASK_ID in command_.env; the others follow
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_EXEC_COMMAND_H_
