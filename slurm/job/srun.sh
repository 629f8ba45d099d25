# shellcheck shell=sh
# The srun of a job. It contacts no server. sbatch puts refusal.sh, streams.sh and srun_*.sh before this text.
# For several tasks, mpiexec or this script starts it again as: srun --task STEP PID +WORD...
# The + keeps mpiexec from reading a word as its own option.
# shellcheck disable=SC2154,SC2034  # the other parts of srun set and read the variables

# The worker deletes this folder after the job.
fm_steps=${0%/*}/../step-$SLURM_JOB_ID

# Sets fm_step to a number that no other srun of the job has.
fm_claim_step() {
  { read -r fm_step <"$fm_steps"; } 2>/dev/null || fm_step=0
  set -C
  until { true >"$fm_steps.$fm_step"; } 2>/dev/null; do
    [ -e "$fm_steps.$fm_step" ] || fm_refuse "cannot write to ${0%/*/*}; free some space there"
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
  fm_search "$fm_program" "$FANMILL_SLURM_TASK_PATH:." || fm_fail "$fm_program: command not found" 2
  [ -x "$fm_file" ] || fm_fail "$fm_program: permission denied; make it executable" 13
  fm_program=$fm_file
}

# fm_spare_open_mpi WORD...: without its mpiexec, Open MPI 4 takes SLURM_STEP_ID for a sign of Slurm's launcher, and fails.
# No setting prevents that. The variable stays if the job's script, the program or its first argument names it.
fm_spare_open_mpi() {
  { [ "$fm_tasks" = 1 ] && fm_search orted "$FANMILL_SLURM_TASK_PATH"; } || return 0
  shift $((fm_used + 1))
  for fm_text in "$FANMILL_FILES/slurm_script" "$fm_program" "$1"; do
    [ ! -f "$fm_text" ] || head -c 4194304 -- "$fm_text"
  done 2>/dev/null | grep -q SLURM_STEP_ID || unset SLURM_STEP_ID
}

# fm_start COMMAND...: starts it outside the job's process group, so that each task gets a signal once, and mpiexec gets
# none. Open MPI would kill a task that saves its state. The & ignores two signals, which the trap undoes.
fm_start() {
  fm_search setsid "$PATH" && set -- "$fm_file" "$@"
  (trap - INT QUIT && exec "$@") </dev/null &
  fm_children="$fm_children $!"
}

# fm_start_tasks WORD...
fm_start_tasks() {
  for fm_word; do set -- "$@" "+$fm_word" && shift; done
  set -- "$0" --task "$fm_step" $$ "$@"
  unset OMPI_COMM_WORLD_RANK PMI_RANK
  if [ "$fm_tasks" -gt 1 ] && fm_search mpiexec "$FANMILL_SLURM_TASK_PATH"; then
    # mpiexec must not count the cores, bind the tasks of all jobs to the first ones, or refuse root.
    export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 \
      OMPI_MCA_rmaps_base_oversubscribe=1 PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe \
      OMPI_MCA_hwloc_base_binding_policy=none PRTE_MCA_hwloc_default_binding_policy=none
    fm_start mpiexec -n "$fm_tasks" "$@"
  else
    for SLURM_PROCID in $fm_ranks; do fm_start "$@"; done
  fi
}

# Exits with the highest code of a task. If a task has left none, that of mpiexec counts.
fm_conclude() {
  for fm_rank in $fm_ranks; do fm_end_output "$fm_rank"; done
  fm_await "$fm_copiers"
  fm_highest=0 fm_ended=0
  while read -r fm_rank fm_last; do
    [ "$fm_last" = 0 ] || echo "srun: error: $SLURMD_NODENAME: task $fm_rank: Exited with exit code $fm_last" >&2
    [ "$fm_last" -le "$fm_highest" ] || fm_highest=$fm_last
    fm_ended=$((fm_ended + 1))
  done <"$fm_own"
  [ ! -e "$fm_own.reading" ] || kill "$fm_copier" 2>/dev/null
  [ ! -e "$fm_own.misread" ] || fm_refuse "stdin was cut at 1 GiB or by a full disk; name a file with --input"
  rm -f "$fm_own".*
  exit $((fm_highest > 0 || fm_ended == fm_tasks ? fm_highest : fm_code))
}

if [ "$1" = --task ]; then
  fm_step=$2 fm_own=$fm_steps.$2 fm_srun=$3
  shift 3
  for fm_word; do set -- "$@" "${fm_word#+}" && shift; done
  fm_read_options "$@"
  fm_tasks=$SLURM_STEP_NUM_TASKS
  shift $((fm_used + 1))
  fm_find_program
  fm_run_task "$@"
  exit 0
fi

fm_read_options "$@"
for fm_word; do [ "$fm_word" != : ] || fm_refuse "Fanmill does not support steps that are joined by ':'; use mpiexec"; done
fm_name_ignored_settings
# The tasks get this PATH, whatever Open MPI adds. It may lack the tools that srun needs.
export FANMILL_SLURM_TASK_PATH="$PATH" FANMILL_SLURM_CALLER_FOLDER="${fm_folder:+$PWD}" PATH="$PATH:/usr/bin:/bin"
[ -z "$fm_folder" ] || CDPATH='' cd -- "$fm_folder" 2>/dev/null || fm_refuse "--chdir: cannot enter $fm_folder"
fm_find_program
fm_claim_step
fm_get_resources
fm_own=$fm_steps.$fm_step fm_ranks=''
fm_check_task_stream output "$fm_output"
fm_check_task_stream error "$fm_error"
export SLURM_STEP_ID="$fm_step" SLURM_STEPID="$fm_step"
fm_spare_open_mpi "$@"
export SLURM_NTASKS="$fm_tasks" SLURM_NPROCS="$fm_tasks" SLURM_STEP_NUM_TASKS="$fm_tasks" SLURM_STEP_NUM_NODES=1 \
  SLURM_STEP_NODELIST="$SLURMD_NODENAME" SLURM_TASKS_PER_NODE="$fm_tasks" SLURM_STEP_TASKS_PER_NODE="$fm_tasks" \
  SLURM_PROCID="$fm_tasks" SLURM_GTIDS=''
while [ "$SLURM_PROCID" -gt 0 ]; do
  SLURM_PROCID=$((SLURM_PROCID - 1))
  fm_ranks="$SLURM_PROCID $fm_ranks" SLURM_GTIDS=$SLURM_PROCID${SLURM_GTIDS:+,$SLURM_GTIDS}
  fm_create_files
done

fm_pass_signals_on
fm_children='' fm_copiers='' fm_code=1
if [ "$fm_tasks" = 1 ] && [ -z "$fm_has_label" ]; then
  shift $((fm_used + 1))
  [ -e /dev/stdin ] || exec </dev/null
  { fm_run_only_task "$@" <&3 3<&- & } 3<&0
  fm_children=$!
else
  fm_share_input
  fm_share_output
  fm_start_tasks "$@"
fi
fm_watch >/dev/null &
fm_watcher=$!
fm_await "$fm_children"
kill -PIPE "$fm_watcher" 2>/dev/null
fm_conclude
