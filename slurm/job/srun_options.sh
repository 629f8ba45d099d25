# shellcheck shell=sh
# Reads the options of srun as getopt_long does. fm_table has a word NAME,LETTER,KIND for each row of the table.
# KIND is 1 if the option needs a value, and 2 if it may have one.
# shellcheck disable=SC2154,SC2034  # the other parts of srun set and read the variables

# fm_find --NAME|-LETTER: sets fm_name and fm_kind.
fm_find() {
  fm_found=''
  for fm_row in $fm_table; do
    case --$fm_row in
      "$1",* | *,"${1#-}",?) fm_found=" $fm_row" && break ;;
      "$1"*) fm_found="$fm_found $fm_row" ;;
    esac
  done
  case $fm_found in
    '') [ "$1" != --usage ] || fm_fail "--usage is not supported; use --help"
      fm_refuse "Fanmill does not support the option $1; see: fanmill as-slurm srun --help" ;;
    ?*' '*) fm_refuse "$1 is ambiguous; write its full name" ;;
  esac
  fm_found=${fm_found# }
  fm_name=${fm_found%%,*} fm_kind=${fm_found##*,}
}

fm_check_count() {
  case $1 in
    '' | 0* | *[!0-9]* | ??????*) fm_refuse "invalid --$fm_name '$1' (expected a number from 1)" ;;
  esac
}

# fm_read_gpus [TYPE:]COUNT: sets fm_count.
fm_read_gpus() {
  fm_count=${1##*:}
  case $1 in
    *,* | *:*:*) fm_refuse "invalid --$fm_name '$1' (expected one count of GPUs)" ;;
    [!0-9]*:* | [0-9]*) [ "$fm_count" = 0 ] || fm_check_count "$fm_count" ;;
    *) fm_count=1 ;;
  esac
}

# fm_read_gres none|gpu[:TYPE][:COUNT]
fm_read_gres() {
  case ${1#gres[:/]} in
    [nN][oO][nN][eE]) fm_gres=0 ;;
    gpu) fm_gres=1 ;;
    gpu:*) fm_read_gpus "${1#*gpu:}" && fm_gres=$fm_count ;;
    *) fm_refuse "invalid --gres '$1' (expected gpu[:TYPE][:COUNT] or none)" ;;
  esac
}

# fm_read_time MINUTES|M:S|H:M:S|D-H[:M[:S]]: sets fm_limit to seconds. Slurm rounds up to minutes.
fm_read_time() {
  case $1 in
    -1 | [iI][nN][fF]* | [uU][nN][lL]*) fm_limit=0 && return ;;
    *[!0-9:-]* | *-*-* | *:*-* | *:*:*:* | *[:-][:-]* | [:-]* | *[:-] | '' | ???????????????*)
      fm_refuse "invalid --time '$1' (expected MINUTES, M:S, H:M:S, D-H, D-H:M or D-H:M:S)"
      ;;
    *-*) fm_rest=${1%-*}:${1#*-}:0:0: ;;
    *:*:*) fm_rest=0:$1: ;;
    *) fm_rest=0:0:$1:0: ;;
  esac
  fm_limit=0
  for fm_factor in 0 24 60 60; do
    fm_count=${fm_rest%%:*} fm_rest=${fm_rest#*:}
    fm_count=${fm_count#"${fm_count%%[!0]*}"} # A leading 0 would mean an octal number.
    fm_limit=$((fm_limit * fm_factor + ${fm_count:-0}))
  done
  fm_limit=$(((fm_limit + 59) / 60 * 60))
}

# Sets the variables that have a value in --export, and lists all its names in fm_kept.
fm_export() {
  fm_rest=$fm_exported, fm_kept=,
  while [ -n "$fm_rest" ]; do
    fm_word=${fm_rest%%,*} fm_rest=${fm_rest#*,}
    # A comma within quotes does not split. As in Slurm, the quotes stay.
    while [ -n "$fm_rest" ]; do
      case ${fm_word#*=} in \'*\' | \"*\") break ;; [\'\"]*) ;; *) break ;; esac
      fm_word=$fm_word,${fm_rest%%,*} fm_rest=${fm_rest#*,}
    done
    case $fm_word in ?*=*) export "${fm_word?}" ;; esac
    fm_kept=$fm_kept${fm_word%%=*},
  done
}

# fm_apply VALUE
fm_apply() {
  case $fm_name in
    ntasks) fm_check_count "$1" && fm_tasks=$1 ;;
    ntasks-per-node) fm_check_count "$1" && fm_tasks_per_node=$1 ;;
    ntasks-per-gpu) fm_check_count "$1" && fm_tasks_per_gpu=$1 ;;
    cpus-per-task) fm_check_count "$1" && fm_cpus_per_task=$1 ;;
    cpus-per-gpu) fm_check_count "$1" && fm_cpus_per_gpu=$1 ;;
    exact | exclusive) fm_is_exact=1 ;;
    overlap | external-launcher) fm_overlaps=1 ;;
    overcommit) export SLURM_OVERCOMMIT=1 && fm_overcommits=1 ;;
    gres) fm_read_gres "$1" ;;
    gpus) fm_read_gpus "$1" && fm_gpus_per_step=$fm_count ;;
    gpus-per-node) fm_read_gpus "$1" && fm_gpus_per_node=$fm_count ;;
    gpus-per-task) fm_read_gpus "$1" && fm_gpus_per_task=$fm_count ;;
    nodes) [ "${1%-*}" = 1 ] || fm_refuse "--nodes $1: a job has one host; use --nodes 1, or fanmill exec --nodes N COMMAND" ;;
    nodelist) fm_hosts=$1 ;;
    jobid) [ "$1" = "$SLURM_JOB_ID" ] || fm_refuse "--jobid $1: a step can run only in its own job; omit the option" ;;
    mpi) [ "$1" != list ] || fm_fail "--mpi=list: srun has no plugins, and uses the mpiexec in PATH" ;;
    time) fm_read_time "$1" ;;
    wait) fm_wait=$1 && { [ "$1" = 0 ] || fm_check_count "$1"; } ;;
    chdir) fm_folder=$1 ;;
    input) fm_input=$1 ;;
    output) fm_output=$1 && { [ "$1" != all ] || fm_output=''; } ;;
    error) fm_error=$1 && { [ "$1" != all ] || fm_error=''; } ;;
    quiet) fm_is_quiet=1 ;;
    open-mode) fm_mode=${1%"${1#?}"} ;;
    label) fm_has_label=1 ;;
    kill-on-bad-exit) fm_kills_all=${1:-1} ;;
    threads-per-core) export SLURM_THREADS_PER_CORE="$1" ;;
    hint) [ "$1" = multithread ] || export SLURM_THREADS_PER_CORE=1 ;;
    job-name) fm_step_name=$1 ;;
    export) fm_exported=$1 ;;
    help) printf %s "$fm_help" && exit ;;
    version) printf %s "$fm_version" && exit ;;
  esac
}

# Sets the defaults, which Slurm's input variables may change. sbatch writes fm_read_variables from the table.
fm_read_defaults() {
  fm_tasks='' fm_tasks_per_node='' fm_tasks_per_gpu='' fm_cpus_per_task='' fm_is_exact='' fm_overlaps='' fm_overcommits=''
  fm_gres='' fm_gpus_per_step='' fm_gpus_per_node='' fm_gpus_per_task='' fm_hosts='' fm_is_quiet='' fm_limit=0 fm_wait=0 fm_kills_all=0
  fm_mode='' fm_folder=$SLURM_REMOTE_CWD fm_input='' fm_output='' fm_error='' fm_has_label='' fm_exported=ALL
  fm_step_name='' fm_cpus_per_gpu=''
  [ -z "$SLURM_STEP_GRES" ] || fm_read_gres "$SLURM_STEP_GRES"
  fm_read_variables
  fm_exported=${SRUN_EXPORT_ENV:-$fm_exported}
}

# fm_check_task_stream NAME VALUE: for Slurm, the number of a task means that only this task's stream appears.
fm_check_task_stream() {
  case $2 in '' | *[!0-9]* | ??????*) return ;; esac
  [ "$2" -ge "$fm_tasks" ] || fm_refuse "--$1 $2 would select a task; name a file, such as ./$2"
}

fm_name_ignored_settings() {
  for fm_name in SLURM_PROLOG SLURM_EPILOG SLURM_TASK_PROLOG SLURM_TASK_EPILOG SLURM_SIGNAL SLURM_GPU_BIND \
    SLURM_IMMEDIATE SLURM_HOSTFILE SRUN_CONTAINER; do
    eval "fm_value=\$$fm_name"
    [ -z "$fm_value" ] || echo "srun: $fm_name is ignored, because Fanmill lacks its option; unset it" >&2
  done
  case ${fm_hosts%%.*} in
    '' | "${SLURMD_NODENAME%%.*}") ;;
    *) printf '%s\n' "srun: --nodelist $fm_hosts is ignored; all tasks run on $SLURMD_NODENAME" >&2 ;;
  esac
}

# fm_read_options WORD...: sets fm_used to the number of words before the command.
fm_read_options() {
  fm_read_defaults
  fm_used=$#
  while :; do
    case $1 in
      --) shift && break ;;
      --*) fm_find "${1%%=*}" && fm_value=${1#"${1%%=*}"} ;;
      -?*) fm_find "${1%"${1#-?}"}" && fm_value=${1#-?} && fm_value=${fm_value:+=$fm_value} ;;
      *) break ;;
    esac
    fm_word=$1
    shift
    if [ "$fm_kind" = 1 ] && [ -z "$fm_value" ]; then
      [ $# -gt 0 ] || fm_fail "--$fm_name needs a value"
      fm_value="=$1"
      shift
    elif [ "$fm_kind" = 0 ] && [ -n "$fm_value" ]; then
      [ "${fm_word#--}" = "$fm_word" ] || fm_fail "--$fm_name takes no value"
      set -- "-${fm_value#=}" "$@" # These are further letters.
    fi
    fm_apply "${fm_value#=}"
  done
  [ $# -gt 0 ] || fm_fail "the command is missing"
  fm_used=$((fm_used - $#)) fm_program=$1 fm_reader=all
  fm_export
  case $fm_input in
    all) fm_input='' ;;
    '' | *[!0-9]*) ;;
    *) fm_reader=$fm_input fm_input='' ;;
  esac
}
