#include "worker/gang/mpi.h"

#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/command/shell_quote.h"
#include "lib/os/process.h"
#include "lib/os/stop_signals.h"
#include "lib/os/subprocess.h"
#include "worker/gang/scratch_link.h"

namespace fanmill {
namespace {

// The files of part 0 have no names on a disk, so they end with it, and only its user reads them.
std::string ProcPath(const std::string& name) {
  std::error_code error;
  return "/proc" / std::filesystem::read_symlink("/proc/self", error) / name;
}

absl::StatusOr<std::string> KeepInMemory(const std::string& text) {
  FileDescriptor file = FileInMemory(text);
  if (file.get() >= 0) return ProcPath(absl::StrCat("fd/", file.Release()));
  return absl::UnavailableError("cannot create the files for mpirun: " + ErrorText(errno));
}

// It runs the lines for its own host itself.
std::string LauncherScript(const v1::GangPlace& place) {
  std::string script =
      absl::StrCat("#!/bin/sh\ncase $1 in (", place.addresses(0), " | ", ShellQuote(place.hosts(0)),
                   ") shift; exec /bin/sh -c -- \"$*\"; esac\n"
                   "unset LD_LIBRARY_PATH LD_PRELOAD\n");
  for (const std::string& entry : ProcessVariables()) {
    if (entry.starts_with("LD_") || SetsVariable(entry, kPlaceVariable))
      absl::StrAppend(&script, "export ", ShellQuote(entry), "\n");
  }
  return absl::StrCat(script, "exec ", ProcPath("exe"), " ", ShellQuote(LoaderArguments()), " ",
                      kLauncherMode, " \"$@\"\n");
}

std::string HostFile(const GangPart& part, const char* before_slots) {
  std::string text;
  for (const std::string& address : part.place.addresses())
    absl::StrAppend(&text, address, before_slots, part.mpi_slots, "\n");
  return text;
}

// Only part 0 has a launcher, so no daemon may start another one. An attached daemon stays in its
// agent's process group. With HYDRA_ENV=none, each rank gets the GPUs of its own part.
absl::Status DirectMpirun(GangPart& part) {
  const auto launcher = KeepInMemory(LauncherScript(part.place));
  const auto open_mpi_hosts = KeepInMemory(HostFile(part, " slots="));
  const auto mpich_hosts = KeepInMemory(HostFile(part, ":"));
  for (const auto* file : {&launcher, &open_mpi_hosts, &mpich_hosts}) {
    if (!file->ok()) return file->status();
  }
  const std::pair<const char*, std::string> entries[] = {
      {"OMPI_MCA_plm_rsh_agent", *launcher},
      {"OMPI_MCA_plm_rsh_assume_same_shell", "0"},
      {"OMPI_MCA_plm_rsh_no_tree_spawn", "1"},
      {"OMPI_MCA_orte_default_hostfile", *open_mpi_hosts},
      {"OMPI_MCA_orte_leave_session_attached", "1"},
      // It searches PATH for the agent's bare name when it asks for the shell.
      {"PRTE_MCA_plm_ssh_agent", "/bin/sh " + *launcher},
      {"PRTE_MCA_plm_ssh_assume_same_shell", "0"},
      {"PRTE_MCA_plm_ssh_no_tree_spawn", "1"},
      {"PRTE_MCA_prte_default_hostfile", *open_mpi_hosts},
      {"PRTE_MCA_prte_leave_session_attached", "1"},
      {"HYDRA_LAUNCHER", "rsh"},
      {"HYDRA_LAUNCHER_EXEC", *launcher},
      {"HYDRA_HOST_FILE", *mpich_hosts},
      {"HYDRA_ENV", "none"}};
  for (const auto& [name, value] : entries) SetVariable(part.command.env, name, value);
  return absl::OkStatus();
}

// A sent program looks for libmpi where it was built, but --software has another path here.
void FindMpiInSoftware(Variables& env) {
  const std::optional<std::string> tree = FindVariable(env, "FANMILL_SOFTWARE");
  if (!tree.has_value() || access((*tree + "/lib/libmpi.so").c_str(), F_OK) != 0) return;
  const std::string others = FindVariable(env, "LD_LIBRARY_PATH").value_or("");
  SetVariable(env, "LD_LIBRARY_PATH", others + (others.empty() ? "" : ":") + *tree + "/lib");
}

// Returns the wait status of the command. The worker signals the whole group, and kills the group
// when this process ends. It therefore outlives the command.
absl::StatusOr<int> RunHead(GangPart& part, Meeting& meeting) {
  if (absl::Status directed = DirectMpirun(part); !directed.ok()) return directed;
  BlockAllSignals();
  const absl::StatusOr<pid_t> child = StartInSameGroup(part.command);
  if (!child.ok()) return child.status();
  int status = 0;
  waitpid(*child, &status, 0);
  // After a stop, the agents receive their own signals.
  if (!SignalWaits(SIGTERM)) meeting.SendToOthers({PartMessage::Kind::kEnd});
  return status;
}

// Returns a wait status. All its connections and files are gone then.
absl::StatusOr<int> MeetAndRun(GangPart& part) {
  ScratchLink link;
  absl::Status status = link.Make(part);
  absl::StatusOr<Meeting> meeting = Meeting::Open(part.place, part.number);
  status.Update(meeting.status());
  if (status.ok() && part.count() > 1) status = meeting->Attend();
  if (!status.ok()) return status;
  return part.number == 0 ? RunHead(part, *meeting) : RunAgent(part, *meeting);
}

}  // namespace

absl::StatusOr<int> RunMpiPart(GangPart part) {
  // Both libraries would ask Slurm for the hosts, and launch with srun.
  std::erase_if(part.command.env, [](const auto& entry) { return entry.starts_with("SLURM_"); });
  FindMpiInSoftware(part.command.env);
  const absl::StatusOr<int> status = MeetAndRun(part);
  if (!status.ok()) return status.status();
  if (WIFEXITED(*status)) return WEXITSTATUS(*status);
  prctl(PR_SET_DUMPABLE, 0);  // A second core file would replace that of the command.
  sigset_t others;
  sigfillset(&others);
  sigdelset(&others, WTERMSIG(*status));
  pthread_sigmask(SIG_SETMASK, &others, nullptr);
  raise(WTERMSIG(*status));
  return 128 + WTERMSIG(*status);
}

absl::StatusOr<pid_t> StartInSameGroup(const Command& command) {
  const pid_t child = fork();
  if (child == 0) BecomeCommand(command);
  if (child > 0) return child;
  return absl::UnavailableError(absl::StrCat("cannot run ", command.program, ": ", ErrorText(errno),
                                             "; check ulimit -u and pids.max"));
}

}  // namespace fanmill
