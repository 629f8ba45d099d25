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
    '') fm_fail "Fanmill does not support the option $1; remove it, or see: fanmill as-slurm srun --help" ;;
    ?*' '*) fm_fail "$1 is ambiguous; write its full name" ;;
  esac
  fm_found=${fm_found# }
  fm_name=${fm_found%%,*} fm_kind=${fm_found##*,}
}

fm_check_count() {
  case $1 in
    '' | 0* | *[!0-9]* | ??????*) fm_fail "invalid --$fm_name '$1' (expected a number from 1)" ;;
  esac
}

# fm_export LIST: sets the variables that have a value in the list.
fm_export() {
  fm_rest=$1,
  while [ -n "$fm_rest" ]; do
    case ${fm_rest%%,*} in ?*=*) export "${fm_rest%%,*}" ;; esac
    fm_rest=${fm_rest#*,}
  done
}

# fm_apply VALUE
fm_apply() {
  case $fm_name in
    ntasks) fm_check_count "$1" && fm_tasks=$1 ;;
    ntasks-per-node) fm_check_count "$1" && fm_tasks=${fm_tasks:-$1} ;;
    cpus-per-task) fm_check_count "$1" && export SLURM_CPUS_PER_TASK="$1" ;;
    nodes) [ "${1%-*}" = 1 ] || fm_fail "--nodes $1: a job has one host; use --nodes 1" ;;
    chdir) fm_folder=$1 ;;
    input) fm_input=$1 ;;
    output) fm_output=$1 ;;
    error) fm_error=$1 ;;
    open-mode) fm_mode=${1%"${1#?}"} ;;
    label) fm_has_label=1 ;;
    kill-on-bad-exit) fm_kills_all=${1:-1} ;;
    gpus-per-task) export SLURM_GPUS_PER_TASK="$1" ;;
    job-name) export SLURM_JOB_NAME="$1" ;;
    export) fm_export "$1" ;;
    help) printf %s "$fm_help" && exit ;;
    version) printf %s "$fm_version" && exit ;;
  esac
}

# fm_read_options WORD...: sets fm_used to the number of words before the command.
fm_read_options() {
  fm_tasks=$SLURM_NTASKS fm_mode=$SLURM_OPEN_MODE fm_folder='' fm_input='' fm_output='' fm_error='' fm_has_label=''
  fm_kills_all=0 fm_used=$#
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
  fm_used=$((fm_used - $#)) fm_tasks=${fm_tasks:-1} fm_program=$1 fm_reader=all
  case $fm_input in
    all) fm_input='' ;;
    '' | *[!0-9]*) ;;
    *) fm_reader=$fm_input fm_input='' ;;
  esac
}
