# shellcheck shell=sh
# Runs one task of srun. One of several opens no further descriptor, because mpiexec may have passed any number.
# shellcheck disable=SC2154  # the other parts of srun set the variables

# Without its own mpiexec, each copy of an MPI program would be rank 0 of 1, and report no error.
# These invalid settings make MPI_Init fail instead, in MPICH and in Open MPI.
fm_forbid_lone_ranks() {
  [ -n "$PMI_RANK" ] || export MPIR_CVAR_NOLOCAL=srun_needs_the_mpiexec_of_MPICH_in_PATH
  [ -n "$OMPI_COMM_WORLD_RANK" ] || export OMPI_MCA_pml=srun_needs_the_mpiexec_of_Open_MPI_in_PATH
}

# MPICH exits with 15 then, and names no cause.
fm_explain_lone_rank() {
  [ "$fm_code" = 15 ] && [ -z "$PMI_RANK" ] && [ "$fm_tasks" != 1 ] &&
    echo "srun: if MPI_Init has failed, put the mpiexec of the program's MPI library first in PATH" >&2
}

# Without ALL in --export, a task gets only the named variables, and those of the job and of MPI.
fm_unset_unexported() {
  case $fm_kept in *,[aA][lL][lL],*) return ;; esac
  case $fm_kept in *,TMPDIR,*) ;; *) { true </tmp; } 2>/dev/null && export TMPDIR=/tmp ;; esac
  set -f
  for fm_word in $(export -p); do
    case ${fm_word%%=*} in
      *[!A-Za-z0-9_]* | [0-9]* | '' | fm_* | SLURM* | FANMILL_* | TMPDIR | PMI* | OMPI_* | PRTE_* | HYDRA_* | MPIR_*) ;;
      *_VISIBLE_DEVICES | CUDA_DEVICE_ORDER | GPU_DEVICE_ORDINAL | ZE_AFFINITY_MASK) ;;
      OMP_NUM_THREADS) [ "$OMP_NUM_THREADS" = "$FANMILL_SLURM_THREADS" ] || fm_unset_unless_kept OMP_NUM_THREADS ;;
      *) fm_unset_unless_kept "${fm_word%%=*}" ;;
    esac
  done
}

fm_unset_unless_kept() {
  case $fm_kept in *,"$1",*) ;; *) unset -v "$1" 2>/dev/null ;; esac
}

# A shell cannot undo the & that has made srun ignore SIGINT. Succeeds if env has to do that, and can.
fm_needs_default_signals() {
  case $fm_program in *=*) return 1 ;; esac
  while read -r fm_name fm_value; do [ "$fm_name" != SigIgn: ] || break; done </proc/self/status
  case $fm_value in *[0189]) return 1 ;; esac
  fm_search env "$PATH" && "$fm_file" --default-signal "$fm_file" >/dev/null 2>&1
}

# fm_become_task GROUP ARGUMENT...: runs in a subshell. Without a GROUP, the task leads its own process group.
# The worker reads the mark to find the tasks. R282
fm_become_task() {
  trap - HUP INT QUIT TERM USR1 USR2
  fm_group=$1
  shift
  set -- "$fm_program" "$@"
  ! fm_needs_default_signals || set -- "$fm_file" --default-signal "$@"
  [ -n "$fm_group" ] || ! fm_search setsid "$PATH" || set -- "$fm_file" "$@"
  fm_stat self
  echo "${fm_group:-$fm_pid} $fm_pid" >>"$fm_own.tasks"
  [ -z "$FANMILL_JOB_MARKS" ] || echo "$fm_pid $fm_began" >>"$FANMILL_JOB_MARKS.tasks"
  [ ! -e "$fm_own.stopped" ] || exit 143
  export SLURM_TASK_PID="$fm_pid" PATH="$FANMILL_SLURM_TASK_PATH" SLURM_JOB_NAME="${fm_step_name:-$SLURM_JOB_NAME}"
  unset FANMILL_SLURM_TASK_PATH FANMILL_SLURM_CALLER_FOLDER
  fm_bind_gpus
  fm_unset_unexported
  exec "$@"
}

# fm_run_only_task ARGUMENT...: this task has the streams of srun itself.
fm_run_only_task() {
  trap '' HUP TERM USR1 USR2
  fm_redirect
  { fm_become_task '' "$@" <&3 3<&- & } 3<&0
  wait $! 2>/dev/null
  echo "0 $?" >>"$fm_own"
}

# fm_run_task ARGUMENT...: the exit code goes into a file, because mpiexec would stop the other tasks.
fm_run_task() {
  export SLURM_PROCID="${OMPI_COMM_WORLD_RANK:-${PMI_RANK:-$SLURM_PROCID}}"
  export SLURM_LOCALID="$SLURM_PROCID"
  fm_pipe=$fm_own.$SLURM_PROCID
  trap '' TERM USR1 USR2
  [ "$fm_tasks" = 1 ] || fm_forbid_lone_ranks
  fm_open_input
  if [ -p "$fm_pipe.out" ]; then
    # The first opening keeps the second from blocking if the reader has died.
    exec 1<>"$fm_pipe.out" 2<>"$fm_pipe.err"
    exec >"$fm_pipe.out" 2>"$fm_pipe.err"
  else
    fm_redirect
  fi
  fm_become_task $$ "$@" <"$fm_in" &
  wait $! 2>/dev/null
  fm_code=$?
  [ -z "$fm_feeder" ] || kill -KILL "$fm_feeder" 2>/dev/null
  fm_explain_lone_rank
  echo "$SLURM_PROCID $fm_code" >>"$fm_own"
  [ "$fm_code" = 0 ] || [ "$fm_kills_all" = 0 ] || [ -e "$fm_own.stopped" ] || kill "$fm_srun"
  kill -0 "$fm_srun" 2>/dev/null || fm_end_output "$SLURM_PROCID"
}
