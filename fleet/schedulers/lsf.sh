#!/bin/sh
# Fanmill's scheduler script for IBM Spectrum LSF 10.1; see docs/SCHEDULERS.md.
# IT WAS WRITTEN FROM THE MANUAL, AND HAS NEVER RUN with a real LSF.
# The options go to bsub, such as: -q long. The nodes must share the folder of --shared. Edit these lines for your site:
memory_per=job # or slot, if the site multiplies rusage[mem] and -M by the number of slots
gpu_request=   # usually num=%s:j_exclusive=yes; bsub -gpu needs LSB_GPU_NEW_SYNTAX in lsf.conf

set -eu
verb=$1 && shift
export LSB_NTRIES=1 # otherwise the commands retry for ever
unset BSUB_QUIET    # it would hide the id
fail() { printf '%s\n' "$2" >&2 && exit "$1"; }
quoted() { printf '%s\n' "$1" | sed "s/'/'\\\\''/g; s/.*/'&'/"; }

# Prints "ID STATE NODE REASON" for each job. The exit code for an empty list depends on the site, so the text decides.
query() {
  code=0 && reply=$(bjobs -noheader -J "$FANMILL_FLEET" -o 'jobid stat first_host pend_reason' 2>&1) || code=$?
  [ $code = 0 ] && printf '%s\n' "$reply" | grep -E '^[0-9]+ +[A-Z]+ ' && return
  echo "$reply" | grep -Eq "^(No unfinished job found|Job <$FANMILL_FLEET> is not found)" || fail 1 "bjobs failed: $reply"
}

case $verb in
  check)
    echo "notice the script for LSF was written from its manual, and has never run; to edit it: fanmill up --print-scheduler lsf"
    env | sed -n 's/^LSF_ENVDIR=/place &/p'
    before=
    for word; do
      case $word in
        -W) fail 2 "Fanmill sets -W itself; use --time" ;;
        -[JI]* | -[KVhoe] | -oo | -eo | -pack | -json | -yaml | -jsdl*) fail 2 "Fanmill cannot pass $word to bsub; remove it" ;;
        -*) ;;
        *) case $before in '' | [!-]* | -[BHNrx]) fail 2 "bsub would run '$word' as the job; remove it, or use --setup" ;; esac ;;
      esac
      before=$word
    done
    command -v bsub >/dev/null || fail 127 "bsub is not in PATH; run fanmill up on a login node of LSF"
    query >/dev/null ;;
  submit)
    cpus=$FANMILL_JOB_CPUS mib=$FANMILL_JOB_MIB gpus=$FANMILL_JOB_GPUS
    [ $memory_per = job ] || mib=$(((mib + cpus - 1) / cpus))
    for word; do case $word in -n) cpus=0 ;; -M | *rusage*mem=*) mib=0 ;; -gpu) gpus=0 ;; esac done
    [ "$gpus" = 0 ] || [ -n "$gpu_request" ] ||
      fail 1 "cannot request GPUs: set gpu_request= in a copy of the script (fanmill up --print-scheduler lsf)"
    case $* in *span\[*) ;; *) set -- -R 'span[hosts=1]' "$@" ;; esac
    [ "$gpus" = 0 ] || set -- -gpu "$(echo "$gpu_request" | sed "s/%s/$gpus/")" "$@"
    [ "$mib" = 0 ] || set -- -M "${mib}MB" -R "rusage[mem=${mib}MB]" "$@"
    [ "$cpus" = 0 ] || set -- -n "$cpus" "$@"
    # The job writes its own log, because LSF may deliver the output only at the end.
    job="exec /bin/sh $(quoted "$FANMILL_JOB_SCRIPT") \"\$LSB_JOBID\" >>$(quoted "$FANMILL_FLEET_FOLDER")/\"\$LSB_JOBID.log\" 2>&1"
    # A refusal or the time ends the loop. Fanmill requests the other jobs later.
    end=$(($(date +%s) + 10))
    for _ in $(seq "$FANMILL_JOB_COUNT"); do
      reply=$(printf '#!/bin/sh\n%s\n' "$job" | bsub -J "$FANMILL_FLEET" -o /dev/null -W $(((FANMILL_JOB_SECONDS + 59) / 60)) "$@") || break
      echo "$reply" | sed -En 's/^Job <([0-9]+)> is submitted.*/job \1/p' | grep . || fail 1 "the reply has no job id: $reply"
      [ "$(date +%s)" -lt $end ] || break
    done | grep '^job ' ;;
  list)
    echo 'explain bjobs -l {}'
    jobs=$(query)
    problem() { printf 'problem %s %s %s\t%s\n' "$id" "$@"; }
    printf '%s\n' "$jobs" | while read -r id state node why; do case $state in
      PEND | WAIT | PROV) printf '%s\n' "job $id waiting - ${why#-}" ;;
      PSUSP) echo "job $id waiting - held" && problem held "job $id cannot start: it is held" "release it: bresume $id" ;;
      USUSP | SSUSP) echo "job $id suspended $node"
        problem suspended "LSF has suspended job $id" "wait until it resumes, or replace it: bkill $id" ;;
      DONE | EXIT | ZOMBI) ;;
      ?*) echo "job $id running $node" ;;
    esac done ;;
  cancel) # bkill fails for a job that has ended.
    jobs=$(query)
    printf '%s\n' "$jobs" | awk 'NF && index(" " ENVIRON["FANMILL_JOB_IDS"] " ", " " $1 " ") &&
      (ENVIRON["FANMILL_ONLY_WAITING"] != 1 || $2 ~ /PEND|PSUSP|WAIT|PROV/) { print $1 }' | xargs -r bkill >&2 ;;
esac
