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
eval "${FANMILL_SLURM_EXPORTS:-}"
unset FANMILL_SLURM_EXPORTS
fm_settings
read -r HOSTNAME </proc/sys/kernel/hostname
export HOSTNAME SLURMD_NODENAME="$HOSTNAME" SLURM_JOB_NODELIST="$HOSTNAME" SLURM_NODELIST="$HOSTNAME"
export SLURM_JOB_ID="$3" SLURM_JOBID="$3" SLURM_TASK_PID=$$
[ -z "$SLURM_ARRAY_TASK_COUNT" ] || export SLURM_ARRAY_TASK_ID="$1" SLURM_ARRAY_JOB_ID="$2"
[ "${FANMILL_ATTEMPT:-1}" = 1 ] || export SLURM_RESTART_COUNT=$((FANMILL_ATTEMPT - 1))
if [ -n "$SLURM_GPUS_ON_NODE" ]; then
  # A step narrows the lists that the worker has set.
  export SLURM_JOB_GPUS="$FANMILL_RESOURCE_GPU" FANMILL_SLURM_GPU_LISTS=''
  for fm_name in CUDA_VISIBLE_DEVICES HIP_VISIBLE_DEVICES ROCR_VISIBLE_DEVICES GPU_DEVICE_ORDINAL ZE_AFFINITY_MASK; do
    eval "fm_value=\$$fm_name"
    [ "$fm_value" != "$SLURM_JOB_GPUS" ] || FANMILL_SLURM_GPU_LISTS="$FANMILL_SLURM_GPU_LISTS $fm_name"
  done
fi
# `test` ignores the confinement of a task, so it also opens the folder.
{ [ -w "$fm_tmpdir" ] && true <"$fm_tmpdir"; } 2>/dev/null || fm_tmpdir=${TMPDIR:-/tmp}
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

# A login shell reads this file after the profile that resets its PATH.
if [ -n "$fm_is_login_shell" ]; then
  export FANMILL_SLURM_BASH_ENV="$BASH_ENV" BASH_ENV="$FANMILL_FILES/after-login"
fi

fm_create_files
fm_redirect
# The worker writes the cause of a stop into the last file that fm_redirect has opened.
[ "${fm_path#/}" != "$fm_path" ] || fm_path=$PWD/$fm_path
printf 'JOB %s ON %s\n%s' "$SLURM_JOB_ID" "$HOSTNAME" "$fm_path" >"$FANMILL_JOB_MARKS.log"
[ -z "$fm_has_trap" ] || true >"$FANMILL_JOB_MARKS.trap"
[ -x "$fm_interpreter" ] || fm_fail "$HOSTNAME lacks $fm_interpreter, which the first line of the script names" 2
fm_exec
