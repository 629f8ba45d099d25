# shellcheck shell=sh
# Starts a job on its host, and becomes its script. The arguments are the index, the job's id and the element's own id.
# sbatch puts streams.sh and three functions with the job's settings before this text.
# shellcheck disable=SC2154,SC2034  # those parts set and read the variables

fm_fail() {
  printf '%s\n' "$1" >&2
  exit "${2:-1}"
}

# The worker may run in a job of a real Slurm.
set -f
for fm_word in $(export -p); do
  case ${fm_word%%=*} in
    *[!A-Za-z0-9_]*) ;;
    SLURM_* | SLURMD_* | PMI_RANK | PMI_SIZE | PMI_FD) unset "${fm_word%%=*}" ;;
  esac
done
set +f

fm_step=''
fm_settings
read -r HOSTNAME </proc/sys/kernel/hostname
export HOSTNAME SLURMD_NODENAME="$HOSTNAME" SLURM_JOB_NODELIST="$HOSTNAME" SLURM_NODELIST="$HOSTNAME"
export SLURM_JOB_ID="$3" SLURM_JOBID="$3" SLURM_TASK_PID=$$
[ -z "$SLURM_ARRAY_TASK_COUNT" ] || export SLURM_ARRAY_TASK_ID="$1" SLURM_ARRAY_JOB_ID="$2"
[ -z "$SLURM_GPUS_ON_NODE" ] || export SLURM_JOB_GPUS="$FANMILL_RESOURCE_GPU"
[ -w "$fm_tmpdir" ] || fm_tmpdir=${TMPDIR:-/tmp}
export TMPDIR="$fm_tmpdir"
# The mpiexec of MPICH would call srun, and hangs if a new PATH has only that of a real Slurm.
export HYDRA_LAUNCHER=fork I_MPI_HYDRA_BOOTSTRAP=fork

# The job's own folder has srun, and stand-ins for the commands that this host cannot see.
FANMILL_SLURM_PATH=$FANMILL_FILES/job.as-slurm
if [ -x "$fm_links/sbatch" ]; then
  fm_name_cluster
  FANMILL_SLURM_PATH=$fm_links:$FANMILL_SLURM_PATH
fi
FANMILL_SLURM_SRUN=$FANMILL_FILES/job.as-slurm/srun
# Other shells than bash drop exported functions.
if [ -x /bin/bash ]; then
  FANMILL_SLURM_SRUN=$FANMILL_FILES/bash.as-slurm/srun
  FANMILL_SLURM_PATH=${FANMILL_SLURM_SRUN%/*}:$FANMILL_SLURM_PATH
fi
export FANMILL_SLURM_PATH FANMILL_SLURM_SRUN PATH="$FANMILL_SLURM_PATH:$PATH"

fm_create_files
fm_redirect
[ -x "$fm_interpreter" ] || fm_fail "$HOSTNAME lacks $fm_interpreter, which the first line of the script names" 2
fm_exec
