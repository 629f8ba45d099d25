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
  fm_search "$fm_program" "$PATH:." || fm_fail "$fm_program: command not found" 2
  [ -x "$fm_file" ] || fm_fail "$fm_program: permission denied; make it executable" 13
  fm_program=$fm_file
}

# fm_spare_open_mpi WORD...: without its mpiexec, Open MPI 4 takes SLURM_STEP_ID for a sign of Slurm's launcher, and fails.
# No setting prevents that. The variable stays if the job's script, the program or its first argument names it.
fm_spare_open_mpi() {
  { [ "$fm_tasks" = 1 ] && fm_search orted "$PATH"; } || return 0
  shift $((fm_used + 1))
  for fm_text in "$FANMILL_FILES/slurm_script" "$fm_program" "$1"; do
    [ ! -f "$fm_text" ] || head -c 4194304 -- "$fm_text"
  done 2>/dev/null | grep -q SLURM_STEP_ID || unset SLURM_STEP_ID
}

# fm_signal_tasks SIGNAL: a task that starts later obeys the file `stopped` instead.
# shellcheck disable=SC2317  # the traps call it
fm_signal_tasks() {
  fm_was_signalled=1
  [ "$1" != TERM ] || true >"$fm_own.stopped"
  while read -r fm_group fm_pid; do kill "-$1" "-$fm_group" || kill "-$1" "$fm_pid"; done <"$fm_own.tasks"
} 2>/dev/null

# fm_watch: stops the tasks after --time and --wait, and kills those that have outlasted a SIGTERM by 30 s.
fm_watch() {
  trap 'kill $!; exit' TERM
  fm_age=0 fm_since_exit=0 fm_since_term=0
  while kill -0 $$ 2>/dev/null; do
    sleep 1 &
    wait $!
    fm_age=$((fm_age + 1))
    [ ! -s "$fm_own" ] || fm_since_exit=$((fm_since_exit + 1))
    [ ! -e "$fm_own.stopped" ] || fm_since_term=$((fm_since_term + 1))
    if [ "$fm_age" = "$fm_limit" ]; then
      echo "srun: error: *** STEP $SLURM_JOB_ID.$fm_step ON $SLURMD_NODENAME CANCELLED DUE TO TIME LIMIT ***" >&2
      fm_signal_tasks TERM
    fi
    if [ "$fm_since_term" -gt 30 ] || { [ "$fm_wait" != 0 ] && [ "$fm_since_exit" -gt "$fm_wait" ]; }; then
      fm_kill_tasks
    fi
  done
}

# The parent of each task survives, and records the exit code.
fm_kill_tasks() {
  while read -r fm_group fm_pid; do kill -KILL "$fm_pid"; done <"$fm_own.tasks"
  fm_signal_tasks TERM
} 2>/dev/null

fm_pass_signals_on() {
  fm_was_signalled=''
  trap 'fm_signal_tasks TERM' HUP INT TERM
  trap 'fm_signal_tasks USR1' USR1
  trap 'fm_signal_tasks USR2' USR2
}

# fm_await PIDS: a signal in `wait` can make bash miss the end of a child, and a later `wait` would then hang.
fm_await() {
  for fm_child in $1; do
    [ -n "$fm_was_signalled" ] || wait "$fm_child" || fm_code=$?
    while [ -n "$fm_was_signalled" ] && kill -0 "$fm_child"; do sleep 0.1; done
  done
} 2>/dev/null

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
  fm_children='' fm_code=1
  if [ "$fm_tasks" -gt 1 ] && fm_search mpiexec "$PATH"; then
    # mpiexec must not count the cores, bind the tasks of all jobs to the first ones, or refuse root.
    export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 \
      OMPI_MCA_rmaps_base_oversubscribe=1 PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe \
      OMPI_MCA_hwloc_base_binding_policy=none PRTE_MCA_hwloc_default_binding_policy=none
    export FANMILL_SLURM_TASK_PATH="$PATH"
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
  # Open MPI may have put its own folder first.
  PATH=${FANMILL_SLURM_TASK_PATH:-$PATH}
  unset FANMILL_SLURM_TASK_PATH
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
[ -z "$fm_folder" ] || CDPATH='' cd -- "$fm_folder" 2>/dev/null || fm_refuse "--chdir: cannot enter $fm_folder"
fm_find_program
fm_claim_step
fm_get_resources
fm_own=$fm_steps.$fm_step fm_ranks=''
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

if [ "$fm_tasks" = 1 ] && [ -z "$fm_has_label" ] && [ "$fm_limit" = 0 ]; then
  shift $((fm_used + 1))
  fm_redirect
  fm_exec_task "$@"
fi
fm_pass_signals_on
fm_share_input
fm_share_output
fm_start_tasks "$@"
fm_watcher=''
if [ "$fm_limit$fm_wait$fm_kills_all" != 000 ]; then
  fm_watch >/dev/null &
  fm_watcher=$!
fi
fm_await "$fm_children"
[ -z "$fm_watcher" ] || kill "$fm_watcher" 2>/dev/null
fm_conclude
