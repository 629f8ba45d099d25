#include "worker/exec/exec_command.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "lib/command/task_environment.h"
#include "lib/core/gpu_names.h"
#include "lib/core/printable.h"
#include "lib/os/landlock.h"
#include "lib/os/process.h"
#include "lib/software/environment.h"
#include "worker/process/descendants.h"
#include "worker/process/slurm_step.h"
#include "worker/process/variables.h"

namespace fanmill {
namespace {

constexpr size_t kEntryBytesShown = 60;
constexpr size_t kPathBytesShown = 200;
// The exit codes of shells, env, nice and others for a program that they may not run or do not
// find.
constexpr int kMayNotRunCode = 126;
constexpr int kNotFoundCode = 127;

std::string_view NameOf(std::string_view entry) { return entry.substr(0, entry.find('=')); }

bool IsEntry(std::string_view entry) {
  const size_t equals = entry.find('=');
  return equals != std::string_view::npos && equals > 0 &&
         entry.find('\0') == std::string_view::npos;
}

// Returns true if the worker has its own value of a weak entry, or its own job or GPUs. A mix of
// the variables of two jobs would describe neither. R200
bool YieldsTo(const Variables& worker, const std::string& entry) {
  if (IsGpuVariable(entry)) return std::ranges::any_of(worker, IsGpuVariable);
  // The variables of an array select no job, and scripts read their index from them.
  return FindVariable(worker, NameOf(entry)).has_value() ||
         (FindVariable(worker, "SLURM_JOB_ID").has_value() && !entry.starts_with("SLURM_ARRAY_"));
}

// A task may start a worker, whose own tasks have other folders than that of its sent packages.
std::string Inherited(const Variables& worker, const std::string& entry) {
  if (!entry.starts_with(kSentVariable)) return entry;
  const std::filesystem::path files = FindVariable(worker, "FANMILL_FILES").value_or("");
  const size_t value = entry.find('=') + 1;
  return entry.substr(0, value) + (files / entry.substr(value)).string();
}

// The first folders of a long PATH.
std::string Shortened(const std::string& search_path) {
  if (search_path.size() <= kPathBytesShown) return search_path;
  return Printable(search_path.substr(0, search_path.rfind(':', kPathBytesShown)),
                   kPathBytesShown) +
         ":...";
}

// Whether the word sets a variable, and runs no command for its value.
bool IsPlainAssignment(std::string_view word) {
  const auto is_in_name = [](char c) {
    return c == '_' || absl::ascii_isalnum(static_cast<unsigned char>(c));
  };
  return IsEntry(word) && std::ranges::all_of(NameOf(word), is_in_name) &&
         word.find_first_of("`'\"\\") == word.npos;
}

// The program that a script starts first: "tool" in "A=1 tool --all; other". Empty: not known.
std::string FirstProgram(std::string_view script) {
  while (true) {
    script.remove_prefix(std::min(script.find_first_not_of(" \t\n"), script.size()));
    const std::string_view word = script.substr(0, script.find_first_of(" \t\n;&|<>()"));
    if (!IsPlainAssignment(word)) return std::string(word);
    script.remove_prefix(word.size());
  }
}

// The script of a shell, as in "sh -c SCRIPT" or "bash -lc SCRIPT". nullptr: there is none.
const std::string* ScriptIn(const std::vector<std::string>& argv) {
  for (size_t i = 1; i + 1 < argv.size(); ++i) {
    const bool is_joined = argv[i - 1].ends_with("sh") && argv[i].starts_with('-') &&
                           !argv[i].starts_with("--") && argv[i].ends_with('c');
    if (is_joined || argv[i] == "-c") return &argv[i + 1];
  }
  return nullptr;
}

// Whether a command that said nothing else names the first program that it had to start. Then it
// has started none: "sh: 1: tool: not found", or "nice: 'tool': No such file or directory".
bool NamesFirstProgram(const std::string& said, const std::vector<std::string>& argv) {
  if (const std::string* script = ScriptIn(argv)) {
    const std::string word = FirstProgram(*script);
    return !word.empty() && said.find(": " + word + ": ") != said.npos;
  }
  return std::any_of(argv.begin() + 1, argv.end(), [&said](const std::string& word) {
    return said.find("'" + word + "'") != said.npos ||
           said.find("\u2018" + word + "\u2019") != said.npos;
  });
}

std::string TaskEntry(const TaskToRun& task) {
  return "FANMILL_TASK_ID=" + std::to_string(task.number);
}

std::string SlotVariable(uint32_t slot) { return "FANMILL_SLOT=" + std::to_string(slot + 1); }

std::string AttemptEntry(const TaskToRun& task) {
  return "FANMILL_ATTEMPT=" + std::to_string(task.attempt);
}

}  // namespace

// A task may start a worker of its own. That worker's mark has another name, so its tasks inherit
// this one too.
std::string BatchMark(uint32_t batch) {
  static const uint64_t worker = RandomId();
  return absl::StrCat("FANMILL_MARK_", worker, "=", batch, ".");
}

std::string AttemptMark(uint32_t batch, const TaskToRun& task) {
  return absl::StrCat(BatchMark(batch), task.number, ".", task.attempt, ".");
}

CommandMaker::CommandMaker(uint32_t batch, std::shared_ptr<const pb::Spec> spec,
                           const std::vector<std::string>& worker_environment, bool is_remote)
    : batch_(batch),
      spec_(std::move(spec)),
      template_(RecipeOf(*spec_)),
      is_remote_(is_remote),
      spec_error_(CheckSpec()) {
  command_.cwd = spec_->cwd();
  command_.file_limit = OriginalFileLimit();
  if (spec_->has_umask()) command_.umask = spec_->umask() & ACCESSPERMS;
  command_.has_unreadable_stdin = spec_->has_unread_stdin();  // R290
  if (spec_error_.empty()) MakeEnvironment(worker_environment);
}

std::string CommandMaker::CheckSpec() const {
  if (spec_->cwd().find('\0') != std::string::npos) {
    return "the batch's working directory contains a NUL byte; choose another with --cwd";
  }
  for (const std::string& entry : spec_->env()) {
    if (!IsEntry(entry)) {
      return "the batch's environment entry \"" + Printable(entry, kEntryBytesShown) +
             "\" is not NAME=VALUE; correct it and submit the batch again";
    }
  }
  return "";
}

// Later entries win: the worker's, the batch's, ours.
void CommandMaker::MakeEnvironment(const std::vector<std::string>& worker_environment) {
  std::map<std::string, std::string, std::less<>> entries;
  for (const std::string& entry : WorkerVariablesFor(*spec_, worker_environment)) {
    if (IsEntry(entry))
      entries.insert_or_assign(std::string(NameOf(entry)), Inherited(worker_environment, entry));
  }
  for (const std::string& entry :
       CallerFoldersFor(*spec_, worker_environment, IsInJob(worker_environment))) {
    const std::string name(NameOf(entry));
    const std::filesystem::path folder = entry.substr(name.size() + 1);
    if (access((spec_->cwd() / folder).c_str(), W_OK | X_OK) == 0) {
      entries.insert_or_assign(name, entry);
    } else if (name == "TMPDIR") {
      entries.emplace(name, "TMPDIR=/tmp");  // Otherwise $TMPDIR/a would be /a.
    }
  }
  for (const std::string& entry : spec_->env()) {
    if (std::ranges::count(spec_->weak_env(), entry) > 0 && YieldsTo(worker_environment, entry))
      continue;
    entries.insert_or_assign(std::string(NameOf(entry)), entry);
  }
  for (const char* ours :
       {"FANMILL_TASK_ID", "FANMILL_ATTEMPT", "FANMILL_SLOT", "FANMILL_BATCH_ID", "FANMILL_TOOL",
        "FANMILL_TOOL_OUTPUT", "FANMILL_TOOL_PROCESS", "FANMILL_MEMORY", "FANMILL_LIVE_OUTPUT"}) {
    entries.erase(ours);
  }
  if (batch_ != 0) entries.emplace("FANMILL_BATCH_ID", absl::StrCat("FANMILL_BATCH_ID=", batch_));
  for (auto& [name, entry] : entries) environment_.push_back(std::move(entry));
  Activate(nullptr);
}

void CommandMaker::Activate(std::shared_ptr<const Activation> software) {
  software_ = std::move(software);
  command_.env = environment_;
  for (const std::string& entry : software_ != nullptr ? software_->env : Variables()) {
    EraseVariable(command_.env, NameOf(entry));
    if (IsEntry(entry)) command_.env.push_back(entry);
  }
  search_path_ = FindVariable(command_.env, "PATH").value_or(kDefaultSearchPath);
  found_name_.clear();
  task_variables_ = command_.env.size();
}

void CommandMaker::MoveTo(const Workplace* workplace) {
  if (workplace == nullptr) return;
  ruleset_ = workplace->ruleset;
  if (workplace->software != software_) Activate(workplace->software);
  if (workplace->cwd.empty() || workplace->cwd == command_.cwd) return;
  command_.cwd = workplace->cwd;
  found_name_.clear();
}

SpawnFailure CommandMaker::Make(const TaskToRun& task, uint32_t slot) {
  if (!spec_error_.empty()) return {EINVAL, spec_error_};
  Expanded expanded = Expand(task, slot);
  if (!expanded.error.empty()) return {EINVAL, "cannot start the task: " + expanded.error};
  if (SpawnFailure failure = CheckFiles(&task); failure.error != 0) return failure;
  MoveIntoSoftware(expanded.argv[0]);
  const bool prints_log = PrintsLog(*spec_, expanded.argv);
  if (spec_->strict()) {  // R288
    static const bool has_bash = access(kSystemBash, X_OK) == 0;
    const bool is_contained = software_ != nullptr && !software_->words.empty();
    expanded.argv = strict_.Wrap(std::move(expanded.argv), has_bash && !is_contained);
  }
  const std::string name = spec_->shell() && !spec_->strict() ? "/bin/sh" : expanded.argv[0];
  if (SpawnFailure failure = FindProgram(name); failure.error != 0) return failure;
  command_.argv = std::move(expanded.argv);
  command_.env.resize(task_variables_ + 4);
  if (spec_->strict()) AddStartVariables(command_.argv, command_.env);
  if (prints_log && !FindVariable(command_.env, kUnbufferedVariable).has_value())
    SetVariable(command_.env, kUnbufferedVariable, "1");
  command_.env[task_variables_] = TaskEntry(task);
  command_.env[task_variables_ + 1] = AttemptEntry(task);
  command_.env[task_variables_ + 2] = SlotVariable(slot);
  command_.env[task_variables_ + 3] = AttemptMark(batch_, task);
  command_.tag = TagOf(command_.env[task_variables_ + 3]);
  return {};
}

SpawnFailure CommandMaker::MakeTool(uint32_t slot, const std::string& mark) {
  if (!spec_error_.empty()) return {EINVAL, spec_error_};
  command_.argv.assign(spec_->argv().begin(), spec_->argv().end());
  const auto has_nul = [](const std::string& word) { return word.find('\0') != word.npos; };
  if (command_.argv.empty() || std::ranges::any_of(command_.argv, has_nul)) {
    return {EINVAL, "the command is empty, or contains a NUL byte"};
  }
  if (SpawnFailure failure = CheckFiles(nullptr); failure.error != 0) return failure;
  if (spec_->shell()) command_.argv.insert(command_.argv.begin(), {"/bin/sh", "-c"});
  command_.env.resize(task_variables_);
  command_.env.insert(command_.env.end(), {"FANMILL_TOOL=1", "FANMILL_TOOL_OUTPUT=1", mark,
                                           SlotVariable(slot), BatchMark(batch_)});
  command_.tag = TagOf(mark);
  MoveIntoSoftware(command_.argv[0]);
  return FindProgram(command_.argv[0]);
}

// A comparison with a closed file would confirm a guess of its bytes. R302
SpawnFailure CommandMaker::CheckFiles(const TaskToRun* task) {
  if (!spec_->has_directory()) return {};
  SpawnFailure failure;
  const absl::Status checked = RunWithin(ruleset_.lock().get(), [&] {
    failure = task != nullptr ? directory_.CheckTask(*task) : directory_.CheckTool();
    if (failure.error == 0) failure = outside_.Check(search_path_);
    return absl::OkStatus();
  });
  return checked.ok() ? failure : SpawnFailure{EAGAIN, std::string(checked.message())};
}

Expanded CommandMaker::Expand(const TaskToRun& task, uint32_t slot) const {
  const auto value = task.payload.data() == nullptr ? std::nullopt : std::optional(task.payload);
  return template_.Expand(value, task.number, slot + 1);
}

bool CommandMaker::LacksProgram(const TaskToRun& task, uint32_t slot,
                                const TaskOutcome& outcome) const {
  const bool may_lack = outcome.status == pb::FAILED && outcome.out.empty() &&
                        (outcome.code == kNotFoundCode || outcome.code == kMayNotRunCode);
  // One line, and nothing else.
  const std::string_view err = WithoutScriptReports(outcome.err);
  if (!may_lack || err.find('\n') + 1 != err.size()) return false;
  return NamesFirstProgram(std::string(err), Expand(task, slot).argv);
}

// A program in the client's folder, such as .venv/bin/python, becomes its copy on this host.
void CommandMaker::MoveIntoSoftware(std::string& program) const {
  if (software_ == nullptr || program.find('/') == std::string::npos) return;
  const std::optional<std::string> tree = FindVariable(software_->env, "FANMILL_SOFTWARE");
  const std::string folder = std::filesystem::path(spec_->software().folder()) / "";
  const std::string path = (std::filesystem::path(spec_->cwd()) / program).lexically_normal();
  if (tree.has_value() && path.starts_with(folder)) {
    program = *tree + "/" + path.substr(folder.size());
  }
}

// What was not found is looked for again with the next task: it may have been installed since.
SpawnFailure CommandMaker::FindProgram(const std::string& name) {
  if (!found_name_.empty() && name == found_name_) return {};
  const bool is_contained = software_ != nullptr && !software_->words.empty();
  Resolved resolved =
      Resolve(is_contained ? software_->words[0] : name, search_path_, command_.cwd);
  if (resolved.failure.error != 0) {
    if (resolved.failure.error == ENOENT) resolved.failure.text += HowToFind(name);
    if (resolved.failure.error == ENOTDIR && spec_->has_job()) {
      resolved.failure.text = "this host lacks the job's folder " + command_.cwd +
                              ", or access to it; create it, or choose another with sbatch -D";
      return std::move(resolved.failure);
    }
    if (resolved.failure.error != ENOTDIR || !is_remote_) return std::move(resolved.failure);
    // The client recognises the first words (PodLacksDirectory).
    resolved.failure.text = FindVariable(environment_, "FANMILL_WORKER_IMAGE").has_value()
                                ? "a pod lacks the directory " + command_.cwd +
                                      ", or access to it; use --scratch, --send or --return, or "
                                      "choose another with --cwd"
                                : resolved.failure.text + ", or use --send";
    return std::move(resolved.failure);
  }
  found_name_ = name;
  command_.program = std::move(resolved.path);
  return {};
}

std::string CommandMaker::HowToFind(const std::string& name) const {
  const std::string advice = BashFunctionAdvice(name, command_.env);
  if (!advice.empty()) return "; " + advice;
  if (name.find('/') != std::string::npos) return "";
  if (const std::string& folder = spec_->software().folder(); !folder.empty()) {
    return "; the environment " + Printable(folder, kPathBytesShown) +
           " lacks it; install it there and start the batch again";
  }
  if (!is_remote_) return "";
  if (spec_->is_confined()) {
    return "; give its path, use --software, or ask the administrator to open its folder with "
           "fanmill up --open DIR; the PATH of this ticket's tasks is " +
           Shortened(search_path_);
  }
  const bool is_sent = FindVariable(spec_->env(), "PATH").has_value();
  return absl::StrCat("; install it there, give its path, or use ",
                      is_sent && spec_->inherits() ? "--clean-env for that host's own PATH, " : "",
                      "--software or --container; the ", is_sent ? "batch" : "worker",
                      "'s PATH is ", Shortened(search_path_));
}

}  // namespace fanmill
