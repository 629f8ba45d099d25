#!/bin/sh
# Fanmill's scheduler script for Slurm. The options go to sbatch. To use an edited copy: fanmill up --scheduler ./FILE
# The next line makes Fanmill treat a copy like --slurm. It then checks the options, and calls cancel without ids for all jobs.
# fanmill: slurm
set -euf
if [ "$0" = slurm ]; then flag=--slurm; else flag='--scheduler ./FILE'; fi
verb=$1 && shift

# run COMMAND...: puts its stdout into $out. Remarks on the configuration come before an error, so only the last lines count.
run() {
  out=$({ errors=$("$@" 2>&1 >&3 3>&-) || { code=$? && printf '\n%s' "$errors" && exit "$code"; }; } 3>&1) && return
  if [ $? = 127 ]; then
    echo "cannot find Slurm's command $1; run Fanmill on a login node of the Slurm cluster, or add the command to PATH" >&2
    return 127
  fi
  printf '%s\n' "$out" | grep . | tail -n 4 | awk -v name="$1" '{ sub("^" name ": ", ""); sub(/^error: /, ""); line[NR] = $0 }
    END { text = line[NR]; for (i = NR - 1; i > 0 && length(line[i] text) < 320; i--) text = line[i] "; " text
          print name " failed: " text }' >&2
  return 1
}

with_script() {
  run sbatch "$@" <<END
#!/bin/sh
job=\${SLURM_ARRAY_JOB_ID:+\${SLURM_ARRAY_JOB_ID}_\$SLURM_ARRAY_TASK_ID}
set -- "\${job:-\$SLURM_JOB_ID}"
unset FANMILL_FLEET FANMILL_FLEET_FOLDER FANMILL_ONLY_WAITING $(printf 'FANMILL_JOB_%s ' COUNT CPUS MIB GPUS SECONDS PROGRAM SCRIPT IDS AVOID)
$([ ! -s "$FANMILL_JOB_SCRIPT" ] || sed 1d "$FANMILL_JOB_SCRIPT")
END
}

# submit LOG_NAME ARRAY_SIZE OPTION...: sets $id. Our options stand at both ends. The last options win over the
# user's, but sbatch reads no further than the first word that is no option.
submit() {
  log=--output=$(printf %s "$FANMILL_FLEET_FOLDER" | sed 's/%/%%/g')/$1.log array=${2:+--array=1-$2} && shift 2
  own="--parsable --nodes=1 --job-name=$FANMILL_FLEET"
  # shellcheck disable=SC2086  # the words are options
  with_script $own "$log" $array "$@" $own "$log" $array || return
  id=$(printf '%s\n' "$out" | awk -F ';' '$1 ~ /^[0-9]+$/ { print $1; exit }') # a wrapper may print more than ID[;CLUSTER]
  [ -n "$id" ] || { echo "sbatch printed no job id" >&2; return 1; }
}

# exclusion OPTION...: prints an --exclude with the user's nodes and those to avoid. Slurm has no mere preference, so this takes at
# most a fifth of the partition, and fails unless another node could run the job.
exclusion() {
  theirs='' before=''
  for word; do
    case $before in -x | --exclude) theirs=$word ;; esac
    case $word in --exclude=*) theirs=${word#*=} ;; -x?*) theirs=${word#-x} ;; --exclud | --exclud=*) return 1 ;; esac
    before=$word
  done
  partition=$(sbatch --test-only --nodes=1 --wrap=: "$@" 2>&1 | sed -n 's/.* in partition //p')
  nodes=$(sinfo --noheader --Node --format=%N "--partition=$partition" | wc -l)
  option=--exclude=${theirs:+$theirs,}$(echo "$FANMILL_JOB_AVOID" | tr ' ' , | cut -d , -f "1-$((nodes < 5 ? 1 : nodes / 5))")
  with_script --test-only --nodes=1 "$@" "$option" && printf '%s\n' "$option"
}

[ "$FANMILL_JOB_GPUS" = 0 ] || set -- "--gpus-per-node=$FANMILL_JOB_GPUS" "$@"
[ "$FANMILL_JOB_MIB" = 0 ] || set -- "--mem=${FANMILL_JOB_MIB}M" "$@"
[ "$FANMILL_JOB_CPUS" = 0 ] || set -- "--cpus-per-task=$FANMILL_JOB_CPUS" "$@"
set -- "$@" "--time=$(((FANMILL_JOB_SECONDS + 59) / 60))"

case $verb in
  check)
    if answer=$(run sinfo --noheader --all --format=%o 2>&1 && echo "$out"); then
      echo "$answer" | awk 'NF == 1 { print "node", $1 }'
    elif command -v sbatch >/dev/null; then
      printf 'notice %s\n' "$answer"
    fi
    with_script --test-only --nodes=1 "$@" ;;
  submit)
    if [ -n "${FANMILL_JOB_AVOID:-}" ] && option=$(exclusion "$@" 2>/dev/null); then set -- "$@" "$option"; fi
    # If an array exceeds the room below MaxJobCount, sbatch retries for minutes. A test fails at once.
    if ! answer=$(with_script --test-only --nodes=1 "--array=1-$FANMILL_JOB_COUNT" "$@" 2>&1); then
      case $answer in *'Resource temporarily unavailable') echo "Slurm's queue has no room for this request (MaxJobCount)" >&2; exit 1 ;; esac
    fi
    if answer=$(submit %A_%a "$FANMILL_JOB_COUNT" "$@" 2>&1 && echo "$id"); then
      seq "$FANMILL_JOB_COUNT" | sed "s/^/job ${answer}_/"
      exit
    fi
    case $answer in *'Invalid job array'*) ;; *) printf '%s\n' "$answer" >&2; exit 1 ;; esac
    # MaxArraySize is 0, or below the count. Each single job is a message to Slurm.
    # A refusal or the time ends the loop. Fanmill requests the other jobs later.
    end=$(($(date +%s) + 10))
    for _ in $(seq $((FANMILL_JOB_COUNT < 10 ? FANMILL_JOB_COUNT : 10))); do
      submit %j '' "$@" || break
      echo "job $id"
      [ "$(date +%s)" -lt $end ] || break
    done | grep '^job ' ;;
  cancel) # scancel sends a message for each id, so each array gets one: 1234_[1,2]
    ids=$(echo "$FANMILL_JOB_IDS" | tr ' ' '\n' | awk -F _ 'NF == 1; NF > 1 { tasks[$1] = tasks[$1] "," $2 }
      END { for (array in tasks) print array "_[" substr(tasks[array], 2) "]" }')
    # shellcheck disable=SC2086  # the words are ids
    run scancel "--name=$FANMILL_FLEET" "--user=$(id -u)" ${FANMILL_ONLY_WAITING:+--state=PENDING} $ids ;;
  list) # See JOB STATE CODES and JOB REASON CODES in squeue(1). Without --all, squeue omits hidden partitions.
    echo 'explain scontrol show job {}'
    run squeue --noheader --all --array --states=all "--name=$FANMILL_FLEET" "--user=$(id -u)" "--format=%i|%T|%N|%r$(printf '\t')%k"
    printf '%s\n' "$out" | awk -F '|' -v slurms="Slurm's" -v again="run fanmill up $flag again with " \
      -v avoid="if this happens again, avoid the node with sbatch's --exclude, or ask Slurm's administrator" '
      function job(state, why) { print "job", $1, state, ($3 == "" ? "-" : $3), why; print "shape", $1, comment }
      function problem(cause, text, fix) { print "problem", $1, cause, text "\t" fix }
      function obstacle(cause, why, fix) { problem(cause, "job " $1 " cannot start: " why " (" reason ")", fix) }
      NF < 4 || $1 !~ /^[0-9][0-9_]*$/ { next }
      { comment = reason = substr($0, length($1 $2 $3) + 4)
        sub(/^[^\t]*\t?/, "", comment); sub(/\t.*/, "", reason); sub(/^None$/, "", reason) }
      $2 ~ /^(SUSPENDED|STOPPED)$/ { job("suspended"); next }
      $2 ~ /^(COMPLETING|STAGE_OUT)$/ { job("ending"); next }
      $2 == "COMPLETED" { job("ended"); next }
      $2 == "FAILED" || $2 == "CANCELLED" { job("ended", $2); next }
      $2 ~ /^(TIMEOUT|NODE_FAIL|PREEMPTED|BOOT_FAIL|DEADLINE|OUT_OF_MEMORY|REVOKED)$/ {
        job("ended", $2); problem("job_failed", "it ended as " $2 " and wrote no message", avoid); next }
      $2 !~ /^(PENDING|REQUEUED|REQUEUE_FED|REQUEUE_HOLD|RESV_DEL_HOLD|SPECIAL_EXIT|EXPEDITING)$/ { job("running"); next }
      reason ~ /requeued (held|in held state|in special exit state)|JobHoldMaxRequeue/ {
        job("failed", reason); problem("job_failed", "Slurm held it after a failure: " reason, avoid); next }
      { job("waiting", reason) }
      reason ~ /PartitionTimeLimit|MaxWallDuration/ {
        obstacle("time_limit", "--time is above " slurms " limit",
          again "a shorter --time or another partition; sinfo shows the limits of the partitions"); next }
      reason ~ /Reserved for maintenance/ {
        obstacle("nodes_down", "it would not end before a maintenance",
          "wait, or " again "a shorter --time; to see the maintenance: scontrol show reservation"); next }
      reason ~ /May be reserved for other job|RunMinutes/ { next } # these pass when other jobs end
      reason ~ /ReqNodeNotAvail|are DOWN|NodeDown|PartitionDown|PartitionInactive/ {
        obstacle("nodes_down", "its nodes are not available",
          "wait for the nodes, or " again "another partition; to see why nodes are down: sinfo -R"); next }
      reason ~ /JobHeld/ { obstacle("held", "a user or an administrator has held it", "release it: scontrol release " $1); next }
      reason ~ /Invalid|NotAllowed|not permitted|BadConstraints|PartitionConfig|PartitionNodeLimit|NeverSatisfied/ ||
      reason ~ /ReservationDeleted|PerJob|PerNode|MaxMemPerLimit|QOSMin|Minutes/ {
        obstacle("request", "Slurm does not grant its request", again "other options for sbatch; man squeue explains the reason") }' ;;
esac
