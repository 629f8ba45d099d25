# shellcheck shell=sh
# Opens the files of a job or of a task of srun. The caller defines fm_fail, which does not return.
# All names begin with fm_, because an assignment would change a user's variable of the same name.
# shellcheck disable=SC2154  # the caller and the job set the variables

# fm_pad NUMBER: appends the number to fm_path, with at least fm_width digits.
fm_pad() {
  while [ ${#1} -lt 10 ] && [ ${#1} -lt "${fm_width:-0}" ]; do set -- "0$1"; done
  fm_path=$fm_path$1
}

# fm_expand PATTERN: sets fm_path. As in Slurm, --chdir and --job-name of srun affect only the files of single tasks or hosts.
fm_expand() {
  fm_base=$FANMILL_SLURM_CALLER_FOLDER fm_job_name=$SLURM_JOB_NAME fm_is_per_task=''
  fm_replace "$1"
  if [ -n "$fm_is_per_task" ]; then
    fm_base='' fm_job_name=${fm_step_name:-$SLURM_JOB_NAME}
    fm_replace "$1"
  fi
  case $fm_path in /*) ;; *) fm_path=${fm_base:+$fm_base/}$fm_path ;; esac
}

# fm_replace PATTERN: a backslash switches all replacements off.
fm_replace() {
  fm_path='' fm_rest=$1
  case $1 in
    [nN][oO][nN][eE]) fm_path=/dev/null && return ;;
    *\\*) fm_path=$(printf '%s\n' "$1" | sed 's/\\\(.\{0,1\}\)/\1/g') && return ;;
  esac
  while [ "${fm_rest#*%}" != "$fm_rest" ]; do
    fm_path=$fm_path${fm_rest%%\%*} fm_rest=${fm_rest#*%}
    fm_width=${fm_rest%%[!0-9]*}
    fm_rest=${fm_rest#"$fm_width"}
    case $fm_rest in [tnN]*) fm_is_per_task=1 ;; esac
    case $fm_rest in
      j*) fm_pad "$SLURM_JOB_ID" ;;
      J*) fm_pad "$SLURM_JOB_ID" && fm_path=$fm_path${fm_step:+.$fm_step} ;;
      A*) fm_pad "${SLURM_ARRAY_JOB_ID:-$SLURM_JOB_ID}" ;;
      a*) fm_pad "${SLURM_ARRAY_TASK_ID:-4294967294}" ;;
      t*) fm_pad "$SLURM_PROCID" ;;
      n*) fm_pad 0 ;;
      s*) if [ -n "$fm_step" ]; then fm_pad "$fm_step"; else fm_path=${fm_path}batch; fi ;;
      x*) fm_path=$fm_path$fm_job_name ;;
      u*) fm_path=$fm_path$SLURM_JOB_USER ;;
      N*) fm_path=$fm_path${SLURMD_NODENAME%%.*} ;;
      %*) fm_path=$fm_path% ;;
      *) fm_path=$fm_path${fm_width:-%} && continue ;;
    esac
    fm_rest=${fm_rest#?}
  done
  fm_path=$fm_path$fm_rest
}

# fm_create PATTERN: creates the file and its folder, and empties the file unless fm_mode is a.
fm_create() {
  fm_expand "$1"
  case $fm_path in
    /dev/stdout | /dev/stderr) return ;;
    ?*/*) [ -e "${fm_path%/*}" ] || mkdir -p -- "${fm_path%/*}" 2>/dev/null ;;
  esac
  if [ "$fm_mode" = a ]; then true >>"$fm_path"; else true >"$fm_path"; fi 2>/dev/null && return
  fm_why=$({ true >>"$fm_path"; } 2>&1)
  fm_fail "cannot open the output $fm_path on $SLURMD_NODENAME: ${fm_why##*: }; change --output and --error"
}

# Checks fm_input, and creates fm_output and fm_error. An empty pattern names no file.
fm_create_files() {
  fm_expand "${fm_input:-none}"
  [ -r "$fm_path" ] || fm_fail "cannot read the input $fm_path on $SLURMD_NODENAME; create it, or change --input"
  [ -z "$fm_output" ] || fm_create "$fm_output"
  [ -z "$fm_error" ] || fm_create "$fm_error"
}

# All writers append, because several patterns or tasks may name one file.
fm_redirect() {
  [ -z "$fm_input" ] || { fm_expand "$fm_input" && exec <"$fm_path"; }
  [ -z "$fm_output" ] || { fm_expand "$fm_output" && exec >>"$fm_path" 2>&1; }
  [ -z "$fm_error" ] || { fm_expand "$fm_error" && exec 2>>"$fm_path"; }
}
