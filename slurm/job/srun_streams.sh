# shellcheck shell=sh
# Connects several tasks to the streams of srun. They bypass mpiexec, which feeds only one task and mixes lines.
# shellcheck disable=SC2154,SC2034  # the other parts of srun set and read the variables

# This mark ends the output of a task, because a background process may keep its pipe open.
fm_end=end-of-a-task-of-job-$SLURM_JOB_ID

# Each task reads all of stdin at its own pace, so up to 1 GiB of it go into a file. Bash counts the limit in KiB.
fm_share_input() {
  fm_copier=''
  if [ -n "$fm_input" ] || [ -c /dev/stdin ] || [ ! -e /dev/stdin ]; then return; fi
  true >"$fm_own.input"
  true >"$fm_own.reading"
  {
    {
      (trap '' XFSZ && ulimit -f $((${#BASH_VERSION} > 0 ? 1048576 : 2097152)); exec cat) <&3 >"$fm_own.input" &
      trap 'kill $!; exit' TERM
      wait $! || true >"$fm_own.cut"
      rm -f "$fm_own.reading"
    } >/dev/null 2>&1 &
  } 3<&0
  fm_copier=$!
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

# fm_copy_lines PIPE: copies stdin in whole lines, each with its label.
fm_copy_lines() {
  trap '' HUP INT TERM USR1 USR2
  LC_ALL=C $fm_by_line sed -n -e "/^$fm_end\$/q; s/^/$fm_label/; /$fm_end\$/{s/$fm_end\$//; w $1.rest" -e 'q; }; p'
  [ ! -s "$1.rest" ] || head -c -1 "$1.rest"
}

# Gives each task two pipes, unless it has its own file and no label. Without stdbuf, sed would delay the lines.
fm_share_output() {
  fm_by_line='' fm_label='' fm_copiers='' fm_last=$((fm_tasks - 1))
  ! fm_search stdbuf "$PATH" || fm_by_line='stdbuf -oL'
  if [ -z "$fm_has_label" ] && { [ -z "$fm_by_line" ] || [ "${fm_output#*%t}" != "$fm_output" ]; }; then return; fi
  for SLURM_PROCID in $fm_ranks; do
    [ -z "$fm_has_label" ] || fm_label=$(printf "%${#fm_last}d: " "$SLURM_PROCID")
    fm_pipe=$fm_own.$SLURM_PROCID
    mkfifo "$fm_pipe.out" "$fm_pipe.err"
    { { fm_redirect && fm_copy_lines "$fm_pipe.out" <&3; } & } 3<>"$fm_pipe.out"
    fm_copiers="$fm_copiers $!"
    { { fm_redirect && fm_copy_lines "$fm_pipe.err" <&3 >&2; } & } 3<>"$fm_pipe.err"
    fm_copiers="$fm_copiers $!"
  done
}

# fm_end_output RANK: the sed of busybox reads one line ahead. The write would block if the pipe's reader has died.
fm_end_output() {
  for fm_file in "$fm_own.$1.out" "$fm_own.$1.err"; do
    [ ! -p "$fm_file" ] || { printf '%s\n\n' "$fm_end" & } 1<>"$fm_file" 2>&1
  done
}
