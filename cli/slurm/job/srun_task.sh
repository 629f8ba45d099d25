# shellcheck shell=sh
# Runs one of several tasks of srun. It opens no further descriptor, because mpiexec may have passed any number.
# shellcheck disable=SC2154  # the other parts of srun set the variables

# fm_check_mpi WORD...: without its own mpiexec, each copy of an MPI program would be rank 0 of 1, and report no error.
fm_check_mpi() {
  for fm_word; do
    [ -f "$fm_word" ] || continue
    [ -x "$fm_word" ] || [ "${fm_word%.py}" != "$fm_word" ] || continue
    case $(head -c 50000000 -- "$fm_word" | LC_ALL=C grep -aoE -m1 'libmpi(ch|fort|_mpifh)?\.so\.[0-9]+|^(from|import) mpi4py') in
      '') ;;
      *.40*) [ -n "$OMPI_COMM_WORLD_RANK" ] ;;
      *.12*) [ -n "$PMI_RANK" ] ;;
      *) [ -n "$OMPI_COMM_WORLD_RANK$PMI_RANK" ] ;;
    esac 2>/dev/null || fm_fail "$fm_word uses MPI; put the mpiexec of its MPI library first in PATH"
  done
}

# With --gpus-per-task, each task sees only its own GPUs.
fm_choose_gpus() {
  fm_count=${SLURM_GPUS_PER_TASK##*:}
  case $fm_count in '' | 0* | *[!0-9]*) return ;; esac
  fm_fields=$((SLURM_PROCID * fm_count + 1))-$((SLURM_PROCID * fm_count + fm_count))
  fm_gpus=$(echo "$FANMILL_RESOURCE_GPU," | cut -d, -f "$fm_fields")
  [ -n "$fm_gpus" ] || fm_fail "--gpus-per-task: the job has no GPU for task $SLURM_PROCID; request more with sbatch"
  for fm_name in CUDA_VISIBLE_DEVICES HIP_VISIBLE_DEVICES ROCR_VISIBLE_DEVICES GPU_DEVICE_ORDINAL ZE_AFFINITY_MASK; do
    [ "$(printenv $fm_name)" != "$FANMILL_RESOURCE_GPU" ] || export "$fm_name=${fm_gpus%,}"
  done
}

fm_follow_input() {
  while [ -e "$fm_own.reading" ]; do { cat && sleep 0.1; } || return; done
  cat && [ -e "$fm_own.cut" ] && true >"$fm_own.misread"
}

# Sets fm_in to the task's stdin.
fm_open_input() {
  fm_in=/dev/null fm_feeder=''
  if [ -n "$fm_input" ]; then
    fm_expand "$fm_input" && fm_in=$fm_path
  elif [ -e "$fm_own.input" ] && { [ "$fm_reader" = all ] || [ "$fm_reader" = "$SLURM_PROCID" ]; }; then
    mkfifo "$fm_pipe.in" && fm_in=$fm_pipe.in
    (exec <"$fm_own.input" >"$fm_in" 2>/dev/null && fm_follow_input) &
    fm_feeder=$!
  fi
}

# fm_copy_lines PIPE: writes whole lines with their label. It ends at fm_end, because a background process may keep the pipe open.
fm_copy_lines() {
  trap '' TERM
  LC_ALL=C $fm_by_line sed -n -e "/^$fm_end\$/q; s/^/$fm_label/; /$fm_end\$/{s///; w $1.rest" -e 'q; }; p' <"$1"
  [ ! -s "$1.rest" ] || head -c -1 "$1.rest"
}

# Keeps the lines of the tasks from mixing, unless each has its own file.
fm_open_output() {
  fm_end=end-of-task-$SLURM_JOB_ID-$$ fm_by_line='' fm_label='' fm_copiers='' fm_last=$((fm_tasks - 1))
  ! fm_search stdbuf "$PATH" || fm_by_line='stdbuf -oL'
  if [ -n "$fm_has_label" ]; then
    fm_label=$(printf "%${#fm_last}d: " "$SLURM_PROCID")
  elif [ -z "$fm_by_line" ] || [ "${fm_output#*%t}" != "$fm_output" ]; then
    return
  fi
  mkfifo "$fm_pipe.out" "$fm_pipe.err"
  fm_copy_lines "$fm_pipe.out" &
  fm_copiers=$!
  fm_copy_lines "$fm_pipe.err" >&2 &
  fm_copiers="$fm_copiers $!"
  exec >"$fm_pipe.out" 2>"$fm_pipe.err"
}

fm_close_streams() {
  trap '' PIPE TERM
  [ -z "$fm_feeder" ] || kill "$fm_feeder" 2>/dev/null
  [ -z "$fm_copiers" ] || { echo "$fm_end" 2>/dev/null; echo "$fm_end" >&2; }
  for fm_child in $fm_copiers; do wait "$fm_child"; done
}

# fm_run_task ARGUMENT...: the exit code goes into a file, because mpiexec would stop the other tasks.
fm_run_task() {
  export SLURM_PROCID="${OMPI_COMM_WORLD_RANK:-${PMI_RANK:-$SLURM_PROCID}}"
  export SLURM_LOCALID="$SLURM_PROCID" SLURM_TASK_PID=$$
  fm_pipe=$fm_own.$SLURM_PROCID
  [ "$fm_tasks" = 1 ] || fm_check_mpi "$fm_program" "$@"
  fm_choose_gpus
  fm_redirect
  fm_open_input
  fm_open_output
  fm_defer_term
  "$fm_program" "$@" <"$fm_in" &
  fm_await $!
  fm_close_streams
  echo "$SLURM_PROCID $fm_code" >>"$fm_own"
  [ "$fm_code" = 0 ] || [ "$fm_kills_all" = 0 ] || kill "$fm_srun"
}
