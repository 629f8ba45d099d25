#!/bin/sh
# Fanmill's scheduler script for OpenPBS and PBS Professional; see docs/SCHEDULERS.md.
# IT WAS WRITTEN FROM THE MANUAL, AND HAS NEVER RUN with a real PBS. It does not fit Torque.
# The options go to qsub, such as: -q long. The nodes must share the folder of --shared. Edit these lines for your site:
chunk=select=1: separator=: # if the site refuses select, use: chunk= separator=,
gpu_resource=               # usually ngpus; the site must also set the job's CUDA_VISIBLE_DEVICES

set -eu
verb=$1 && shift
fail() { printf '%s\n' "$2" >&2 && exit "$1"; }
quoted() { printf '%s\n' "$1" | sed "s/'/'\\\\''/g; s/.*/'&'/"; }
select_jobs() { qselect -u "$(id -un)" -N "$FANMILL_FLEET" "$@"; }
# for_jobs COMMAND...: runs it with the ids on stdin. A job that has ended meanwhile is no failure.
for_jobs() {
  { errors=$(xargs -r "$@" 2>&1 >&3) && return; } 3>&1
  ! printf '%s\n' "${errors:-$1 failed}" | grep -Ev 'Unknown Job Id|Job has finished' >&2
}

case $verb in
  check)
    echo "notice the script for PBS was written from its manual, and has never run; to edit it: fanmill up --print-scheduler pbs"
    env | sed -En 's/^PBS_(CONF_FILE|SERVER|DEFAULT)=/place &/p'
    while [ $# -gt 0 ]; do
      case $1 in -[aAclmMpPqrvW]) [ $# -gt 1 ] || fail 2 "the option $1 needs a value"; word=$1$2 && shift ;; *) word=$1 ;; esac
      case $word in
        -lwalltime=* | -l*,walltime=*) fail 2 "Fanmill sets walltime itself; use --time" ;;
        -q*@*) fail 2 "Fanmill lists only the jobs of the default server; set PBS_SERVER instead of $word" ;;
        -W*block=*) fail 2 "Fanmill cannot pass $word to qsub; remove it" ;;
        -[aAclmMpPqrvW]?* | -[hV]) shift ;;
        *) fail 2 "Fanmill cannot pass $word to qsub; remove it" ;;
      esac
    done
    command -v qselect >/dev/null || fail 127 "qselect is not in PATH; run fanmill up on a login node of PBS"
    select_jobs >/dev/null || exit 1 ;;
  submit)
    [ "$FANMILL_JOB_GPUS" = 0 ] || [ -n "$gpu_resource" ] ||
      fail 1 "cannot request GPUs: set gpu_resource= in a copy of the script (fanmill up --print-scheduler pbs)"
    size=${chunk}ncpus=$FANMILL_JOB_CPUS
    [ "$FANMILL_JOB_MIB" = 0 ] || size=$size${separator}mem=${FANMILL_JOB_MIB}mb
    [ "$FANMILL_JOB_GPUS" = 0 ] || size=$size$separator$gpu_resource=$FANMILL_JOB_GPUS
    case $* in *select=* | *ncpus=*) ;; *) set -- -l "$size" "$@" ;; esac
    # The job writes its own log, because PBS delivers the output only at the end. With -f, qsub leaves no daemon.
    job="exec /bin/sh $(quoted "$FANMILL_JOB_SCRIPT") \"\$PBS_JOBID\" >>$(quoted "$FANMILL_FLEET_FOLDER")/\"\$PBS_JOBID.log\" 2>&1"
    # A refusal or the time ends the loop. Fanmill requests the other jobs later.
    end=$(($(date +%s) + 10))
    for _ in $(seq "$FANMILL_JOB_COUNT"); do
      reply=$(printf '#!/bin/sh\n#PBS -m n\n%s\n' "$job" |
        qsub -f -N "$FANMILL_FLEET" -S /bin/sh -j oe -o /dev/null -l "walltime=$FANMILL_JOB_SECONDS" "$@") || break
      echo "$reply" | sed -En 's/^[0-9]+([.][^ ]+)?$/job &/p' | grep . || fail 1 "the reply has no job id: $reply"
      [ "$(date +%s)" -lt $end ] || break
    done | grep '^job ' ;;
  list) # Plain qstat cuts its fields.
    echo 'explain qstat -f {}'
    ids=$(select_jobs)
    jobs=$(echo "$ids" | for_jobs qstat -f -w)
    printf '%s\nJob Id:\n' "$jobs" | awk '
      function job(state) { print "job", id, state, node (state ~ /waiting|failed/ ? why : "") }
      function problem(cause, text, fix) { print "problem", id, cause, text "\t" fix }
      /^Job Id:/ && id != "" {
        if (s == "H" && why ~ /too many failed/) { job("failed"); problem("job_failed", "PBS held it:" why, "ask the administrator") }
        else if (s == "H") { job("waiting"); problem("held", "job " id " cannot start: it is held", "release it: qrls " id) }
        else if (s ~ /[SU]/) { job("suspended"); problem("suspended", "PBS has suspended job " id, "wait, or replace it: qdel " id) }
        else job(s ~ /[QWT]/ ? "waiting" : s == "E" ? "ending" : s ~ /[FX]/ ? "ended" : "running")
        if (s == "Q" && why ~ /Can Never Run/) problem("request", "job " id " cannot start:" why, "request less, or name another queue")
      }
      /^Job Id:/ { id = $3; node = "-"; s = why = "" }
      $1 == "job_state" { s = $3 }
      $1 == "exec_host" { node = $3; sub(/\/.*/, "", node) }
      $1 == "comment" { why = substr($0, index($0, "=") + 1) }' ;;
  cancel)
    if [ "$FANMILL_ONLY_WAITING" = 1 ]; then ids=$(select_jobs -s QHW); else ids=$(select_jobs); fi
    echo "$ids" | awk 'index(" " ENVIRON["FANMILL_JOB_IDS"] " ", " " $1 " ")' | for_jobs qdel ;;
esac
