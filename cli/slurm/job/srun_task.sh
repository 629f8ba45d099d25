# shellcheck shell=sh
# Runs one of several tasks of srun. It opens no further descriptor, because mpiexec may have passed any number.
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

# With --gpus-per-task, each task sees only its own GPUs.
fm_choose_gpus() {
  fm_count=${SLURM_GPUS_PER_TASK##*:}
  case $fm_count in '' | 0* | *[!0-9]*) return ;; esac
  fm_fields=$((SLURM_PROCID * fm_count + 1))-$((SLURM_PROCID * fm_count + fm_count))
  fm_gpus=$(echo "$FANMILL_RESOURCE_GPU," | cut -d, -f "$fm_fields")
  [ -n "$fm_gpus" ] || fm_fail "--gpus-per-task: the job has no GPU for task $SLURM_PROCID; request more with sbatch"
  for fm_name in CUDA_VISIBLE_DEVICES HIP_VISIBLE_DEVICES ROCR_VISIBLE_DEVICES GPU_DEVICE_ORDINAL ZE_AFFINITY_MASK; do
    eval "fm_value=\$$fm_name"
    [ "$fm_value" != "$FANMILL_RESOURCE_GPU" ] || export "$fm_name=${fm_gpus%,}"
  done
}

# fm_become_task ARGUMENT...: runs in a subshell, where $$ is still the parent.
fm_become_task() {
  trap - INT QUIT TERM USR1 USR2
  read -r SLURM_TASK_PID _ </proc/self/stat
  echo "$$ $SLURM_TASK_PID" >>"$fm_own.tasks"
  [ ! -e "$fm_own.stopped" ] || exit 143
  exec "$fm_program" "$@"
}

# fm_run_task ARGUMENT...: the exit code goes into a file, because mpiexec would stop the other tasks.
fm_run_task() {
  export SLURM_PROCID="${OMPI_COMM_WORLD_RANK:-${PMI_RANK:-$SLURM_PROCID}}"
  export SLURM_LOCALID="$SLURM_PROCID"
  fm_pipe=$fm_own.$SLURM_PROCID
  trap '' TERM USR1 USR2
  [ "$fm_tasks" = 1 ] || fm_forbid_lone_ranks
  fm_choose_gpus
  fm_open_input
  if [ -p "$fm_pipe.out" ]; then
    # The first opening keeps the second from blocking if the reader has died.
    exec 1<>"$fm_pipe.out" 2<>"$fm_pipe.err"
    exec >"$fm_pipe.out" 2>"$fm_pipe.err"
  else
    fm_redirect
  fi
  (fm_become_task "$@") <"$fm_in" &
  wait $! 2>/dev/null
  fm_code=$?
  [ -z "$fm_feeder" ] || kill -KILL "$fm_feeder" 2>/dev/null
  fm_explain_lone_rank
  echo "$SLURM_PROCID $fm_code" >>"$fm_own"
  [ "$fm_code" = 0 ] || [ "$fm_kills_all" = 0 ] || [ -e "$fm_own.stopped" ] || kill "$fm_srun"
  kill -0 "$fm_srun" 2>/dev/null || fm_end_output "$SLURM_PROCID"
}
