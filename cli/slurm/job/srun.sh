# shellcheck shell=sh
# The srun of a job. It contacts no server. sbatch puts streams.sh and srun_options.sh before this text.
# For several tasks, mpiexec or this script starts it again as: srun --task STEP +WORD...
# The + keeps mpiexec from reading words such as ":".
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

# Without its own mpiexec, each copy of an MPI program would be rank 0 of 1, and report no error.
fm_check_mpi() {
  case $(LC_ALL=C grep -aoE -m1 'libmpi(ch|fort|_mpifh)?\.so\.[0-9]+|mpi4py' "$fm_program" 2>/dev/null) in
    '') return ;;
    *.40*) [ -n "$OMPI_COMM_WORLD_RANK" ] ;;
    *.12*) [ -n "$PMI_RANK" ] ;;
    *) [ -n "$OMPI_COMM_WORLD_RANK$PMI_RANK" ] ;;
  esac || fm_fail "$fm_program uses MPI; put the mpiexec of its MPI library first in PATH"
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

# fm_await PID...: passes signals on until these children have ended, and sets fm_code to the highest exit code.
# shellcheck disable=SC2064  # the traps get the present words
fm_await() {
  sleep 999999999 </dev/null >/dev/null 2>&1 &
  fm_witness=$!
  trap "fm_is_waiting=1; fm_pass_term $*" TERM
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
      kill -0 "$fm_child" 2>/dev/null || break
    done
    [ "$fm_last" -le "$fm_code" ] || fm_code=$fm_last
  done
  [ -z "$fm_witness" ] || { kill -KILL "$fm_witness" && wait "$fm_witness"; } 2>/dev/null
}

# Each task reads all of stdin at its own pace, so stdin goes into a file first.
fm_share_input() {
  if [ -n "$fm_input" ] || [ -c /dev/stdin ] || [ ! -e /dev/stdin ]; then return; fi
  true >"$fm_own.input"
  true >"$fm_own.reading"
  { { cat >"$fm_own.input"; rm -f "$fm_own.reading"; } <&3 >/dev/null 2>&1 & } 3<&0
}

fm_follow_input() {
  while [ -e "$fm_own.reading" ]; do { cat && sleep 0.1; } || return; done
  cat
}

fm_label() {
  trap '' TERM
  while IFS= read -r fm_line || [ -n "$fm_line" ]; do
    printf "%${#fm_last_task}d: %s\n" "$SLURM_PROCID" "$fm_line"
  done
}

# fm_run_task ARGUMENT...: runs one of several tasks. Its exit code goes into a file, because mpiexec would stop the others.
fm_run_task() {
  export SLURM_PROCID="${OMPI_COMM_WORLD_RANK:-${PMI_RANK:-$SLURM_PROCID}}"
  export SLURM_LOCALID="$SLURM_PROCID"
  fm_pipe=$fm_own.$SLURM_PROCID fm_in=/dev/null fm_feeder='' fm_labelers=''
  [ "$fm_tasks" = 1 ] || fm_check_mpi
  fm_redirect
  if [ -n "$fm_input" ]; then
    fm_expand "$fm_input" && fm_in=$fm_path
  elif [ -e "$fm_own.input" ] && { [ "$fm_reader" = all ] || [ "$fm_reader" = "$SLURM_PROCID" ]; }; then
    mkfifo "$fm_pipe.in" && fm_in=$fm_pipe.in
    (exec <"$fm_own.input" >"$fm_in" 2>/dev/null && fm_follow_input) &
    fm_feeder=$!
  fi
  if [ -n "$fm_has_label" ]; then
    mkfifo "$fm_pipe.out" "$fm_pipe.err"
    fm_label <"$fm_pipe.out" &
    fm_labelers=$!
    fm_label <"$fm_pipe.err" >&2 &
    fm_labelers="$fm_labelers $!"
    "$fm_program" "$@" <"$fm_in" >"$fm_pipe.out" 2>"$fm_pipe.err" &
  else
    "$fm_program" "$@" <"$fm_in" &
  fi
  fm_await $!
  [ -z "$fm_feeder" ] || kill "$fm_feeder" 2>/dev/null
  for fm_child in $fm_labelers; do wait "$fm_child"; done
  echo "$SLURM_PROCID $fm_code" >>"$fm_own"
}

# fm_start_tasks WORD...
fm_start_tasks() {
  for fm_word; do set -- "$@" "+$fm_word" && shift; done
  set -- "$0" --task "$fm_step" "$@"
  unset OMPI_COMM_WORLD_RANK PMI_RANK
  fm_children=''
  if [ "$fm_tasks" -gt 1 ] && fm_search mpiexec "$PATH"; then
    # mpiexec must not call srun, count the cores, bind the tasks of all jobs to the first ones, or refuse root.
    export HYDRA_LAUNCHER=fork I_MPI_HYDRA_BOOTSTRAP=fork OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 \
      OMPI_MCA_rmaps_base_oversubscribe=1 PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe \
      OMPI_MCA_hwloc_base_binding_policy=none PRTE_MCA_hwloc_default_binding_policy=none
    "$fm_file" -n "$fm_tasks" "$@" </dev/null &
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
  rm -f "$fm_own".*
  exit $((fm_highest > 0 ? fm_highest : fm_code))
}

if [ "$1" = --task ]; then
  fm_step=$2 fm_own=$fm_steps.$2
  shift 2
  for fm_word; do set -- "$@" "${fm_word#+}" && shift; done
  fm_read_options "$@"
  shift $((fm_used + 1))
  fm_last_task=$((fm_tasks - 1))
  fm_find_program
  fm_run_task "$@"
  exit 0
fi

fm_read_options "$@"
[ "$fm_tasks" -le "${SLURM_CPUS_ON_NODE:-1}" ] ||
  fm_fail "$fm_tasks tasks need more CPUs than the job has; request them with: sbatch --ntasks $fm_tasks"
[ -z "$fm_folder" ] || CDPATH='' cd -- "$fm_folder" 2>/dev/null || fm_fail "--chdir: cannot enter $fm_folder"
fm_find_program
fm_claim_step
fm_own=$fm_steps.$fm_step fm_ranks=''
export SLURM_NTASKS="$fm_tasks" SLURM_NPROCS="$fm_tasks" SLURM_STEP_NUM_TASKS="$fm_tasks" SLURM_STEP_NUM_NODES=1 \
  SLURM_STEP_NODELIST="$SLURMD_NODENAME" SLURM_TASKS_PER_NODE="$fm_tasks" SLURM_PROCID="$fm_tasks" SLURM_GTIDS=''
while [ "$SLURM_PROCID" -gt 0 ]; do
  SLURM_PROCID=$((SLURM_PROCID - 1))
  fm_ranks="$SLURM_PROCID $fm_ranks" SLURM_GTIDS=$SLURM_PROCID${SLURM_GTIDS:+,$SLURM_GTIDS}
  fm_create_files
done

if [ "$fm_tasks" = 1 ] && [ -z "$fm_has_label" ]; then
  shift $((fm_used + 1))
  fm_redirect
  exec "$fm_program" "$@"
fi
fm_share_input
fm_start_tasks "$@"
# shellcheck disable=SC2086  # the words are numbers
fm_await $fm_children
fm_conclude
