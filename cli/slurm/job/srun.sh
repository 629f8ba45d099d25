# shellcheck shell=sh
# The srun of a job. It contacts no server. sbatch puts streams.sh, srun_options.sh and srun_task.sh before this text.
# For several tasks, mpiexec or this script starts it again as: srun --task STEP PID +WORD...
# The + keeps mpiexec from reading a word as its own option.
# shellcheck disable=SC2154,SC2034  # the other parts of srun set and read the variables

# The worker deletes this folder after the job.
fm_steps=${0%/*}/../step-$SLURM_JOB_ID

fm_fail() {
  printf 'srun: error: %s\n' "$1" >&2
  exit "${2:-1}"
}

# Sets fm_step to a number that no other srun of the job has.
fm_claim_step() {
  { read -r fm_step <"$fm_steps"; } 2>/dev/null || fm_step=0
  set -C
  until { true >"$fm_steps.$fm_step"; } 2>/dev/null; do
    [ -e "$fm_steps.$fm_step" ] || fm_fail "cannot write to ${0%/*/*}; free some space there"
    fm_step=$((fm_step + 1))
  done
  set +C
  echo "$fm_step" >"$fm_steps"
}

# fm_search NAME FOLDERS: sets fm_file, or fails. Unlike `command -v`, it finds no builtins of the shell.
fm_search() {
  fm_file=$1 fm_rest=$2:
  case $1 in */*) [ -e "$1" ]; return ;; esac
  while [ -n "$fm_rest" ]; do
    fm_file=${fm_rest%%:*}/$1 fm_rest=${fm_rest#*:}
    if [ -f "$fm_file" ] && [ -x "$fm_file" ]; then return; fi
  done
  return 1
}

# As in Slurm, the current folder counts too.
fm_find_program() {
  fm_search "$fm_program" "$PATH:." || fm_fail "$fm_program: command not found" 2
  [ -x "$fm_file" ] || fm_fail "$fm_program: permission denied; make it executable" 13
  fm_program=$fm_file
}

# A cancel sends SIGTERM to the whole process group, and a second one would interrupt a task's handler.
# The witness is in that group, so its end shows whether the children have had the signal.
fm_pass_term() {
  [ -n "$fm_witness" ] || return
  kill -KILL "$fm_witness"
  wait "$fm_witness"
  [ $? = 143 ] || kill -TERM "$@"
  fm_witness=''
} 2>/dev/null

# Keeps a SIGTERM that arrives while the children start, for fm_await.
fm_defer_term() {
  fm_has_term=''
  trap fm_has_term=1 TERM
}

# fm_await PID...: passes signals on until these children have ended, and sets fm_code to the highest exit code.
# shellcheck disable=SC2064  # the traps get the present words
fm_await() {
  sleep 999999999 >/dev/null 2>&1 &
  fm_witness=$!
  trap "fm_is_waiting=1; fm_pass_term $*" TERM INT
  [ -z "$fm_has_term" ] || fm_pass_term "$@"
  for fm_signal in HUP USR1 USR2; do
    trap "fm_is_waiting=1; kill -$fm_signal $* 2>/dev/null" $fm_signal
  done
  fm_code=0
  for fm_child; do
    fm_is_waiting=1
    while [ -n "$fm_is_waiting" ]; do
      fm_is_waiting=''
      wait "$fm_child" 2>/dev/null
      fm_last=$?
      [ "$fm_last" -gt 128 ] || break # Otherwise a trap may have interrupted the wait.
    done
    [ "$fm_last" -le "$fm_code" ] || fm_code=$fm_last
  done
  [ -z "$fm_witness" ] || { kill -KILL "$fm_witness" && wait "$fm_witness"; } 2>/dev/null
}

# Each task reads all of stdin at its own pace, so up to 1 GiB of it go into a file. Bash counts the limit in KiB.
fm_share_input() {
  fm_copier=''
  if [ -n "$fm_input" ] || [ -c /dev/stdin ] || [ ! -e /dev/stdin ]; then return; fi
  true >"$fm_own.input"
  true >"$fm_own.reading"
  {
    {
      (trap '' XFSZ && ulimit -f $((${#BASH_VERSION} > 0 ? 1048576 : 2097152)); exec cat) <&3 >"$fm_own.input" &
      trap 'kill $!; exit' TERM
      wait $! || true >"$fm_own.cut"
      rm -f "$fm_own.reading"
    } >/dev/null 2>&1 &
  } 3<&0
  fm_copier=$!
}

# fm_start_tasks WORD...
fm_start_tasks() {
  for fm_word; do set -- "$@" "+$fm_word" && shift; done
  set -- "$0" --task "$fm_step" $$ "$@"
  unset OMPI_COMM_WORLD_RANK PMI_RANK
  fm_children=''
  if [ "$fm_tasks" -gt 1 ] && fm_search mpiexec "$PATH"; then
    # mpiexec must not call srun, count the cores, bind the tasks of all jobs to the first ones, or refuse root.
    export HYDRA_LAUNCHER=fork I_MPI_HYDRA_BOOTSTRAP=fork OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 \
      OMPI_MCA_rmaps_base_oversubscribe=1 PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe \
      OMPI_MCA_hwloc_base_binding_policy=none PRTE_MCA_hwloc_default_binding_policy=none
    FANMILL_SLURM_TASK_PATH=$PATH mpiexec -n "$fm_tasks" "$@" </dev/null &
    fm_children=$!
  else
    for SLURM_PROCID in $fm_ranks; do
      "$@" </dev/null &
      fm_children="$fm_children $!"
    done
  fi
}

# Exits with the highest code of a task, or else with that of mpiexec.
fm_conclude() {
  fm_highest=0
  while read -r fm_rank fm_last; do
    [ "$fm_last" = 0 ] || echo "srun: error: $SLURMD_NODENAME: task $fm_rank: Exited with exit code $fm_last" >&2
    [ "$fm_last" -le "$fm_highest" ] || fm_highest=$fm_last
  done <"$fm_own"
  [ ! -e "$fm_own.reading" ] || kill "$fm_copier" 2>/dev/null
  [ ! -e "$fm_own.misread" ] || fm_fail "stdin was cut at 1 GiB or by a full disk; name a file with --input"
  rm -f "$fm_own".*
  exit $((fm_highest > 0 ? fm_highest : fm_code))
}

if [ "$1" = --task ]; then
  fm_step=$2 fm_own=$fm_steps.$2 fm_srun=$3
  shift 3
  # Open MPI may have put its own folder first.
  PATH=${FANMILL_SLURM_TASK_PATH:-$PATH}
  unset FANMILL_SLURM_TASK_PATH
  for fm_word; do set -- "$@" "${fm_word#+}" && shift; done
  fm_read_options "$@"
  shift $((fm_used + 1))
  fm_find_program
  fm_run_task "$@"
  exit 0
fi

fm_read_options "$@"
for fm_word; do [ "$fm_word" != : ] || fm_fail "Fanmill does not support steps that are joined by ':'; use mpiexec"; done
[ "$fm_tasks" -le "${SLURM_CPUS_ON_NODE:-1}" ] ||
  fm_fail "$fm_tasks tasks need more CPUs than the job has; request them with: sbatch --ntasks $fm_tasks"
[ -z "$fm_folder" ] || CDPATH='' cd -- "$fm_folder" 2>/dev/null || fm_fail "--chdir: cannot enter $fm_folder"
fm_find_program
fm_claim_step
fm_own=$fm_steps.$fm_step fm_ranks=''
export SLURM_NTASKS="$fm_tasks" SLURM_NPROCS="$fm_tasks" SLURM_STEP_NUM_TASKS="$fm_tasks" SLURM_STEP_NUM_NODES=1 \
  SLURM_STEP_NODELIST="$SLURMD_NODENAME" SLURM_TASKS_PER_NODE="$fm_tasks" SLURM_STEP_TASKS_PER_NODE="$fm_tasks" \
  SLURM_TASK_PID=$$ SLURM_PROCID="$fm_tasks" SLURM_GTIDS=''
while [ "$SLURM_PROCID" -gt 0 ]; do
  SLURM_PROCID=$((SLURM_PROCID - 1))
  fm_ranks="$SLURM_PROCID $fm_ranks" SLURM_GTIDS=$SLURM_PROCID${SLURM_GTIDS:+,$SLURM_GTIDS}
  fm_create_files
done

if [ "$fm_tasks" = 1 ] && [ -z "$fm_has_label" ]; then
  shift $((fm_used + 1))
  fm_choose_gpus
  fm_redirect
  exec "$fm_program" "$@"
fi
fm_share_input
fm_defer_term
fm_start_tasks "$@"
# shellcheck disable=SC2086  # the words are numbers
fm_await $fm_children
fm_conclude
