# shellcheck shell=sh
# Passes the signals of srun on to its tasks, and stops them when their time is over.
# shellcheck disable=SC2154,SC2034  # the other parts of srun set and read the variables

# fm_signal_tasks SIGNAL: a task that starts later obeys the file `stopped` instead.
# shellcheck disable=SC2317  # the traps call it
fm_signal_tasks() {
  fm_was_signalled=1
  [ "$1" != TERM ] || true >"$fm_own.stopped"
  while read -r fm_group fm_pid; do kill "-$1" "-$fm_group" || kill "-$1" "$fm_pid"; done <"$fm_own.tasks"
} 2>/dev/null

# Stops the tasks after --time and --wait. Kills them if they outlast a SIGTERM by 30 s, or if srun is killed.
# SIGPIPE ends it, because no shell reports that signal.
fm_watch() {
  trap 'kill -KILL $! 2>/dev/null; exit' PIPE
  trap '' HUP TERM USR1 USR2
  fm_age=0 fm_since_exit=0 fm_since_term=0
  while fm_stat $$; do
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
  fm_signal_tasks TERM
  fm_signal_tasks KILL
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
