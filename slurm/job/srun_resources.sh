# shellcheck shell=sh
# Works out the tasks, CPUs and GPUs of a step, and waits until its job has them free.
# shellcheck disable=SC2154,SC2034  # the other parts of srun set and read the variables

# fm_stat PID|self: sets fm_pid and fm_began, which together name a process for good. Fails if it has ended.
fm_stat() {
  { read -r fm_pid fm_rest <"/proc/$1/stat"; } 2>/dev/null || return
  # shellcheck disable=SC2086  # the words are a letter and numbers
  set -- ${fm_rest##*) }
  fm_began=${20}
  [ "$1" != Z ]
}

# Sets fm_tasks, and fm_gpu_count if the step names one. Slurm ranks the options in this order.
fm_count_tasks() {
  fm_gpu_count=${fm_gres:-${fm_gpus_per_node:-$fm_gpus_per_step}}
  if [ -n "$fm_tasks_per_gpu" ]; then
    [ "$fm_job_gres" = 0 ] || fm_gpu_count=${fm_gpu_count:-$fm_job_gres}
    fm_gpu_count=${fm_gpu_count:-$(((${fm_tasks:-1} + fm_tasks_per_gpu - 1) / fm_tasks_per_gpu))}
    fm_tasks=$((fm_gpu_count * fm_tasks_per_gpu))
  fi
  fm_tasks=${fm_tasks:-${fm_tasks_per_node:-$((fm_job_cpus / ${fm_cpus_per_task:-$fm_job_cpus}))}}
  [ "$fm_tasks" -gt 0 ] || fm_tasks=1
  [ -z "$fm_gpus_per_task" ] || fm_gpu_count=${fm_gres:-${fm_gpus_per_node:-$((fm_tasks * fm_gpus_per_task))}}
}

# fm_choose_free COUNT TAKEN: sets fm_gpus to that many GPUs of fm_all_gpus, or fails. Commas surround each of TAKEN.
fm_choose_free() {
  fm_gpus='' fm_count=$1 fm_rest=${fm_all_gpus:+$fm_all_gpus,}
  while [ "$fm_count" -gt 0 ]; do
    [ -n "$fm_rest" ] || return
    case $2 in
      *,"${fm_rest%%,*}",*) ;;
      *) fm_gpus=${fm_gpus:+$fm_gpus,}${fm_rest%%,*} fm_count=$((fm_count - 1)) ;;
    esac
    fm_rest=${fm_rest#*,}
  done
}

# fm_has_orphans STEP: the tasks of a killed srun outlive it by up to a second.
fm_has_orphans() {
  [ -e "$fm_steps.$1.tasks" ] || return
  while read -r _ fm_task; do ! fm_stat "$fm_task" || return 0; done <"$fm_steps.$1.tasks"
  return 1
} 2>/dev/null

# The file `held` has a line for each step that holds resources: its srun, its number, its CPUs and its GPUs.
# Sets fm_gpus and fm_lines, the lines of the running steps. Fails if too little is free.
fm_has_room() {
  fm_free=$fm_job_cpus fm_taken=, fm_lines=''
  while read -r fm_holder fm_since fm_number fm_count fm_list; do
    { fm_stat "$fm_holder" && [ "$fm_began" = "$fm_since" ]; } || fm_has_orphans "$fm_number" || continue
    fm_free=$((fm_free - fm_count)) fm_taken=$fm_taken$fm_list,
    fm_lines="$fm_lines$fm_holder $fm_since $fm_number $fm_count $fm_list
"
  done <"$fm_steps.held"
  [ "$fm_free" -ge "$fm_cpus" ] && fm_choose_free "${fm_gpu_count:-$fm_asked_gpus}" "$fm_taken"
}

# Takes all resources of the step, or none. They are free again when the step has ended, in whatever way.
fm_take() {
  fm_has_room && flock 9 && fm_has_room && fm_stat $$ || return
  printf '%s%s\n' "$fm_lines" "$$ $fm_began $fm_step $fm_cpus $fm_gpus" >"$fm_steps.held" ||
    fm_refuse "cannot write to ${0%/*/*}; free some space there"
}

# Steps of one size queue for one lock, so only the first of them polls. A small step can pass a large one.
fm_await_room() {
  if ! fm_search flock "$PATH"; then
    echo "srun: this step does not wait for free CPUs and GPUs, because $SLURMD_NODENAME lacks flock; install it" >&2
    return
  fi
  fm_polls=0
  {
    flock 8
    until fm_take 9>>"$fm_steps.held"; do
      [ -e "$0" ] || exit 1 # The job's folder has been deleted.
      fm_polls=$((fm_polls + 1))
      [ "$fm_polls" != 200 ] || [ -n "$fm_is_quiet" ] ||
        echo "srun: step $fm_step waits until other steps of its job free their CPUs or GPUs" >&2
      sleep 0.05 8>&-
    done
  } 8>>"$fm_steps.queue-$fm_cpus-$fm_gpu_count"
}

# fm_show_gpus LIST: the process sees only these GPUs. An unset variable would show all those of the host.
fm_show_gpus() {
  for fm_name in $FANMILL_SLURM_GPU_LISTS; do export "$fm_name=$1"; done
  export SLURM_STEP_GPUS="$1"
}

# Sets the variables of the step's resources. The default of OMP_NUM_THREADS follows the CPUs of one task.
fm_describe_resources() {
  [ -z "$fm_is_exact" ] || export SLURM_CPUS_ON_NODE="$fm_cpus"
  [ -z "$fm_cpus_per_task" ] || export SLURM_CPUS_PER_TASK="$fm_cpus_per_task"
  if [ -z "$fm_keeps_threads" ] && [ "$OMP_NUM_THREADS" = "${FANMILL_SLURM_THREADS:-none}" ]; then
    fm_count=$((SLURM_CPUS_ON_NODE / fm_tasks))
    [ -z "$SLURM_CPUS_PER_TASK" ] || fm_count=$((fm_job_cpus / fm_tasks))
    [ "$fm_count" -lt "$OMP_NUM_THREADS" ] || fm_count=$OMP_NUM_THREADS
    fm_count=${fm_cpus_per_task:-$((fm_count > 0 ? fm_count : 1))}
    export OMP_NUM_THREADS="$fm_count" FANMILL_SLURM_THREADS="$fm_count"
  fi
  [ -z "$fm_all_gpus" ] || export SLURM_STEP_GPUS="$fm_all_gpus"
  [ "$fm_asked_gpus" = "$fm_job_gpus" ] || fm_gpu_count=${fm_gpu_count:-$fm_asked_gpus}
  [ -n "$fm_gpu_count" ] || return 0
  fm_show_gpus "$fm_gpus"
  export SLURM_GPUS_ON_NODE="$fm_gpu_count"
  [ "$fm_gpu_count" != 0 ] || unset SLURM_GPUS_ON_NODE SLURM_STEP_GPUS
  # shellcheck disable=SC2086  # the words are names
  [ "$fm_gpu_count$fm_is_exclusive" != 0yes ] || unset $FANMILL_SLURM_GPU_LISTS # All GPUs of the worker are the job's.
}

# A step that exceeds its job is a refusal, because many sites give each job a whole host.
# A step inside a step starts at once, because it would otherwise wait for the resources of its own caller.
fm_get_resources() {
  fm_job_cpus=${SLURM_JOB_CPUS_PER_NODE:-1} fm_all_gpus=${SLURM_STEP_GPUS:-$SLURM_JOB_GPUS}
  fm_count_tasks
  fm_count=$((${fm_gpus_per_task:-0} * ${fm_cpus_per_gpu:-0}))
  fm_cpus=$((fm_tasks * ${fm_cpus_per_task:-$((fm_count > 0 ? fm_count : 1))}))
  [ -z "$fm_overcommits" ] || fm_cpus=$((fm_tasks < fm_job_cpus ? fm_tasks : fm_job_cpus))
  [ -n "$fm_overcommits" ] || fm_is_exact=$fm_is_exact$fm_cpus_per_task
  [ "$fm_cpus" -le "$fm_job_cpus" ] ||
    fm_refuse "the step needs more CPUs ($fm_cpus) than its job has ($fm_job_cpus); request them with sbatch, or add --overcommit"
  fm_job_gpus=0
  while fm_choose_free $((fm_job_gpus + 1)) ''; do fm_job_gpus=$((fm_job_gpus + 1)); done
  # An exclusive job has further GPUs, which a step gets only on request.
  [ -z "$SLURM_STEPID" ] || fm_asked_gpus=$fm_job_gpus
  fm_choose_free "${fm_gpu_count:-$fm_asked_gpus}" '' ||
    fm_refuse "the step needs more GPUs ($fm_gpu_count) than its job has ($fm_job_gpus); request them with sbatch --gpus"
  if [ -n "$fm_is_exact${fm_gpu_count#0}" ] && [ -z "$fm_overlaps$SLURM_STEPID" ]; then fm_await_room; fi
  fm_describe_resources
}

# With --gpus-per-task or --ntasks-per-gpu, each of several tasks sees only its own GPUs among those of its step.
fm_bind_gpus() {
  [ "$fm_tasks" != 1 ] && [ -n "$SLURM_STEP_GPUS" ] && [ -n "${fm_gpus_per_task#0}$fm_tasks_per_gpu" ] || return 0
  fm_all_gpus=$SLURM_STEP_GPUS fm_each=${fm_gpus_per_task:-1} fm_turn=$((SLURM_PROCID / ${fm_tasks_per_gpu:-1}))
  fm_choose_free $((fm_turn * fm_each % SLURM_GPUS_ON_NODE)) ''
  fm_choose_free "$fm_each" ",$fm_gpus,"
  fm_show_gpus "$fm_gpus"
}
