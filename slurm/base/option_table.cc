// The commands and options of Slurm that Fanmill accepts, with Slurm's letters and long names.
#include "slurm/base/options.h"

namespace fanmill::slurm {
namespace {

using enum Argument;

constexpr OptionRow kSbatch[] = {
    {"array", 'a', kRequired, "SBATCH_ARRAY_INX"},
    {"chdir", 'D', kRequired},
    {"constraint", 'C', kRequired, "SBATCH_CONSTRAINT"},
    {"cpus-per-gpu", 0, kRequired, "SBATCH_CPUS_PER_GPU"},
    {"cpus-per-task", 'c', kRequired},
    {"dependency", 'd', kRequired},
    {"error", 'e', kRequired, "SBATCH_ERROR"},
    {"exclude", 'x', kRequired},
    {"exclusive", 0, kOptional, "SBATCH_EXCLUSIVE"},
    {"export", 0, kRequired, "SBATCH_EXPORT"},
    {"gpus", 'G', kRequired, "SBATCH_GPUS"},
    {"gpus-per-node", 0, kRequired, "SBATCH_GPUS_PER_NODE"},
    {"gpus-per-task", 0, kRequired, "SBATCH_GPUS_PER_TASK"},
    {"gres", 0, kRequired, "SBATCH_GRES"},
    {"hold", 'H'},
    {"ignore-pbs", 0, kNone, "SBATCH_IGNORE_PBS"},
    {"input", 'i', kRequired, "SBATCH_INPUT"},
    {"job-name", 'J', kRequired, "SBATCH_JOB_NAME"},
    {"mem", 0, kRequired, "SBATCH_MEM_PER_NODE"},
    {"mem-per-cpu", 0, kRequired, "SBATCH_MEM_PER_CPU"},
    {"mem-per-gpu", 0, kRequired, "SBATCH_MEM_PER_GPU"},
    {"mincpus", 0, kRequired},
    {"no-requeue", 0, kNone, "SBATCH_NO_REQUEUE"},
    {"nodelist", 'w', kRequired},
    {"nodes", 'N', kRequired},
    {"ntasks", 'n', kRequired},
    {"ntasks-per-gpu", 0, kRequired},
    {"ntasks-per-node", 0, kRequired},
    {"open-mode", 0, kRequired, "SBATCH_OPEN_MODE"},
    {"output", 'o', kRequired, "SBATCH_OUTPUT"},
    {"overcommit", 'O', kNone, "SBATCH_OVERCOMMIT"},
    {"parsable"},
    {"quiet", 'Q'},
    {"requeue", 0, kNone, "SBATCH_REQUEUE"},
    {"signal", 0, kRequired, "SBATCH_SIGNAL"},
    {"tasks-per-node", 0, kRequired},
    {"test-only"},
    {"time", 't', kRequired, "SBATCH_TIMELIMIT"},
    {"wait", 'W', kNone, "SBATCH_WAIT"},
    {"wrap", 0, kRequired},
};
constexpr OptionRow kSbatchIgnored[] = {
    {"account", 'A', kRequired, "SBATCH_ACCOUNT"},
    {"clusters", 'M', kRequired},
    {"comment", 0, kRequired},
    {"distribution", 'm', kRequired},
    {"get-user-env", 0, kOptional, "SBATCH_GET_USER_ENV"},
    {"gres-flags", 0, kRequired},
    {"hint", 0, kRequired, "SBATCH_HINT"},
    {"kill-on-invalid-dep", 0, kRequired},
    {"licenses", 'L', kRequired},
    {"mail-type", 0, kRequired},
    {"mail-user", 0, kRequired},
    {"nice", 0, kOptional},
    {"no-kill", 'k', kOptional},
    {"ntasks-per-core", 0, kRequired},
    {"ntasks-per-socket", 0, kRequired},
    {"oversubscribe", 's'},
    {"partition", 'p', kRequired, "SBATCH_PARTITION"},
    {"qos", 'q', kRequired, "SBATCH_QOS"},
    {"reservation", 0, kRequired},
    {"threads-per-core", 0, kRequired, "SBATCH_THREADS_PER_CORE"},
    {"time-min", 0, kRequired},
    {"tmp", 0, kRequired},
    {"wckey", 0, kRequired},
};

constexpr OptionRow kSrun[] = {
    {"chdir", 'D', kRequired, "SLURM_WORKING_DIR"},
    {"cpus-per-gpu", 0, kRequired, "SLURM_CPUS_PER_GPU"},
    {"cpus-per-task", 'c', kRequired, "SRUN_CPUS_PER_TASK"},
    {"error", 'e', kRequired, "SLURM_STDERRMODE"},
    {"exact", 0, kNone, "SLURM_EXACT"},
    {"exclusive", 0, kOptional, "SLURM_EXCLUSIVE"},
    {"export", 0, kRequired, "SLURM_EXPORT_ENV"},
    {"external-launcher"},
    {"gpus", 'G', kRequired, "SLURM_GPUS"},
    {"gpus-per-node", 0, kRequired, "SLURM_GPUS_PER_NODE"},
    {"gpus-per-task", 0, kRequired, "SLURM_GPUS_PER_TASK"},
    {"gres", 0, kRequired, "SLURM_GRES"},
    {"input", 'i', kRequired, "SLURM_STDINMODE"},
    {"job-name", 'J', kRequired},
    {"jobid", 0, kRequired},
    {"kill-on-bad-exit", 'K', kOptional, "SLURM_KILL_BAD_EXIT"},
    {"label", 'l', kNone, "SLURM_LABELIO"},
    {"nodes", 'N', kRequired},
    {"ntasks", 'n', kRequired, "SLURM_NTASKS"},
    {"ntasks-per-gpu", 0, kRequired, "SLURM_NTASKS_PER_GPU"},
    {"ntasks-per-node", 0, kRequired, "SLURM_NTASKS_PER_NODE"},
    {"open-mode", 0, kRequired, "SLURM_OPEN_MODE"},
    {"output", 'o', kRequired, "SLURM_STDOUTMODE"},
    {"overcommit", 'O', kNone, "SLURM_OVERCOMMIT"},
    {"overlap", 0, kNone, "SLURM_OVERLAP"},
    {"quiet", 'Q'},
    {"time", 't', kRequired, "SLURM_TIMELIMIT"},
    {"wait", 'W', kRequired, "SLURM_WAIT"},
};
constexpr OptionRow kSrunIgnored[] = {
    {"account", 'A', kRequired},
    {"cpu-bind", 0, kRequired},
    {"cpu_bind", 0, kRequired},
    {"distribution", 'm', kRequired},
    {"gres-flags", 0, kRequired},
    {"hint", 0, kRequired},
    {"mem", 0, kRequired},
    {"mem-per-cpu", 0, kRequired},
    {"mem-per-gpu", 0, kRequired},
    {"mpi", 0, kRequired},
    {"nodelist", 'w', kRequired},
    {"oversubscribe", 's'},
    {"partition", 'p', kRequired},
    {"qos", 'q', kRequired},
    {"threads-per-core", 0, kRequired},
    {"unbuffered", 'u'},
    {"verbose", 'v'},
};

constexpr OptionRow kSqueue[] = {
    {"Format", 'O', kRequired},
    {"format", 'o', kRequired},
    {"jobs", 'j', kOptional},
    {"long", 'l'},
    {"me"},
    {"name", 'n', kRequired},
    {"noheader", 'h'},
    {"states", 't', kRequired},
    {"user", 'u', kRequired},
    {"users", 0, kRequired},
};
constexpr OptionRow kSqueueIgnored[] = {
    {"all", 'a'},
    {"array", 'r'},
    {"clusters", 'M', kRequired},
    {"only-job-state"},
    {"partitions", 'p', kRequired},
};

constexpr OptionRow kSacct[] = {
    {"allusers", 'a'},           {"brief", 'b'},
    {"format", 'o', kRequired},  {"helpformat", 'e'},
    {"jobs", 'j', kRequired},    {"name", 0, kRequired},
    {"noheader", 'n'},           {"parsable", 'p'},
    {"parsable2", 'P'},          {"user", 'u', kRequired},
    {"endtime", 'E', kRequired}, {"starttime", 'S', kRequired},
};
constexpr OptionRow kSacctIgnored[] = {
    {"allocations", 'X'},
    {"clusters", 'M', kRequired},
};

constexpr OptionRow kScancel[] = {
    {"batch", 'b'},
    {"full", 'f'},
    {"jobname", 0, kRequired},
    {"me"},
    {"name", 'n', kRequired, "SCANCEL_NAME"},
    {"signal", 's', kRequired},
    {"state", 't', kRequired, "SCANCEL_STATE"},
    {"user", 'u', kRequired, "SCANCEL_USER"},
};
constexpr OptionRow kScancelIgnored[] = {
    {"clusters", 'M', kRequired},
    {"quiet", 'Q'},
};

constexpr OptionRow kSinfo[] = {
    {"format", 'o', kRequired},
    {"noheader", 'h'},
};
constexpr OptionRow kSinfoIgnored[] = {
    {"all", 'a'},
};

constexpr OptionRow kScontrol[] = {
    {"oneliner", 'o'},
};
constexpr OptionRow kScontrolIgnored[] = {
    {"details", 'd'},
};

constexpr OptionRow kSacctmgrIgnored[] = {
    {"associations", 's'},
    {"noheader", 'n'},
    {"parsable", 'p'},
    {"parsable2", 'P'},
};

constexpr OptionRow kSshareIgnored[] = {
    {"Users", 'U'},
    {"accounts", 'A', kRequired},
    {"all", 'a'},
    {"clusters", 'M', kRequired},
    {"format", 'o', kRequired},
    {"long", 'l'},
    {"noheader", 'n'},
    {"parsable", 'p'},
    {"parsable2", 'P'},
    {"users", 'u', kRequired},
};

constexpr CommandRow kCommands[] = {
    {"sbatch", "[SCRIPT [ARGS...]]", kSbatch, kSbatchIgnored},
    {"srun", "COMMAND [ARGS...]", kSrun, kSrunIgnored},
    {"squeue", "", kSqueue, kSqueueIgnored},
    {"sacct", "", kSacct, kSacctIgnored},
    {"scancel", "[ID[_INDEX]...]", kScancel, kScancelIgnored},
    {"sinfo", "", kSinfo, kSinfoIgnored},
    {"scontrol", "show job|config|hostnames [...] | release ID | requeue ID", kScontrol,
     kScontrolIgnored},
    {"sacctmgr", "list user", {}, kSacctmgrIgnored},
    {"sshare", "", {}, kSshareIgnored},
    {"salloc", "", {}, {}},
};

}  // namespace

std::span<const CommandRow> AllCommands() { return kCommands; }

}  // namespace fanmill::slurm
