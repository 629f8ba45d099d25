#!/bin/sh
# Fanmill's scheduler script for Grid Engine; see docs/SCHEDULERS.md. The options go to qsub, such as: -q long.q
# The nodes must share the folder of --shared. Each site has its own names, so edit these lines:
parallel_environment=smp # it must keep all slots on one host; see qconf -spl
memory_resource=mem_free # the memory of one slot; see qconf -sc
gpu_resource=            # the GPUs of one job; the site must also set the job's CUDA_VISIBLE_DEVICES
forced_mib=2048          # the memory of one slot if the tasks declare none, and the site forces a request

set -eu
verb=$1 && shift
fail() { printf '%s\n' "$2" >&2 && exit "$1"; }

is_forced() { qconf -sc 2>/dev/null | grep -q "^$memory_resource .* FORCED "; }
# Sets $slot_mib. 0 is no request.
choose_memory() {
  slot_mib=$(((FANMILL_JOB_MIB + FANMILL_JOB_CPUS - 1) / FANMILL_JOB_CPUS))
  if [ $slot_mib = 0 ] && is_forced; then slot_mib=$forced_mib; fi
}

# Fanmill's options come first, because qsub reads none behind a stray word. A later -pe or -l wins.
request() {
  [ "$slot_mib" = 0 ] || set -- -l "$memory_resource=${slot_mib}M" "$@"
  [ "$FANMILL_JOB_CPUS" = 1 ] || set -- -pe "$parallel_environment" "$FANMILL_JOB_CPUS" "$@"
  [ "$FANMILL_JOB_GPUS" = 0 ] || set -- -l "$gpu_resource=$FANMILL_JOB_GPUS" "$@"
  qsub -N "$FANMILL_FLEET" -terse -notify -b n -sync n -S /bin/sh -wd "$FANMILL_FLEET_FOLDER" -j y -o "\$JOB_ID.log" \
    -hard -l "h_rt=$FANMILL_JOB_SECONDS" "$@" <<END
#!/bin/sh
cd; exec /bin/sh '$(printf %s "$FANMILL_JOB_SCRIPT" | sed "s/'/'\\\\''/g")' "\$JOB_ID"
END
}

# An impossible job would wait without a message. -w v ignores load values such as mem_free, so qhost judges the memory.
verify() {
  [ "$FANMILL_JOB_GPUS" = 0 ] || [ -n "$gpu_resource" ] ||
    fail 1 "cannot request GPUs: set gpu_resource= in a copy of the script (fanmill up --print-scheduler gridengine)"
  for word; do [ "$word" != -w ] || return 0; done
  verified_mib=$slot_mib
  case $memory_resource in *_free) is_forced || verified_mib=0 ;; esac
  reply=$(slot_mib=$verified_mib && request -w v "$@" 2>&1) || case $reply in
    *"unknown resource ("*"_free)"*) ;;
    *"'forced' resource"*"no suitable queues"*)
      fail 1 "$(echo "$reply" | head -n 2); add -l NAME=VALUE, or set memory_resource= in a copy of the script" ;;
    *"no suitable queues"*) fail 1 "no queue suits the job (the option -w n skips this test): $(echo "$reply" | head -n 2)" ;;
    *) fail 1 "${reply%?Exiting.}" ;;
  esac
  [ "$FANMILL_JOB_MIB" = 0 ] || qhost -xml | awk -F '[<>]' -v need="$FANMILL_JOB_MIB" '
    /mem_total/ { mib = $3 * ($3 ~ /T/ ? 1048576 : $3 ~ /G/ ? 1024 : 1); if (mib > most) most = mib }
    END { exit (most > 0 && most < need + 0) }' || fail 1 "no host has $FANMILL_JOB_MIB MiB of memory; see qhost"
}

# A default limit comes from a file sge_request, or from the definition of a consumable resource.
warn_of_limits() {
  { echo : | qsub -verify 2>&1 | sed -n 's/^hard resource_list: *//p' | tr , '\n'
    qconf -sc | awk '$6 != "NO" { print $1 "=" $7 }'
  } | awk -F = '$1 ~ /^[hs]_(vmem|data|rss)$/ && $2 + 0 > 0 && !seen[$1]++' | while IFS='=' read -r name size; do
    case "$memory_resource= $*" in *"$name="*) continue ;; esac
    echo "notice Grid Engine applies $name=$size by default, also to tasks with a larger --memory; set memory_resource=$name" \
      "in a copy of the script (fanmill up --print-scheduler gridengine), or add: -- -l $name=SIZE"
  done
}

# Prints "ID STATE NODE" for each job. Plain qstat cuts the names.
query() {
  { reply=$(qstat -xml -s prs -u "$(id -un)") && echo "$reply" | grep -q '^</job_info>'; } ||
    fail 1 "qstat -xml gave no complete list of jobs"
  printf '%s\n' "$reply" | awk -F '[<>]' '{ job[$2] = $3 } $2 == "/job_list" && job["JB_name"] == ENVIRON["FANMILL_FLEET"] {
    print job["JB_job_number"], job["state"], (sub(/.*@/, "", job["queue_name"]) ? job["queue_name"] : "-") }'
}

case $verb in
  check)
    env | sed -En 's/^SGE_(ROOT|CELL|QMASTER_PORT)=/place &/p'
    for word; do case $word in
      -[NtobjeS@] | -sync | -wd | -cwd | -clear | -verify | -help) fail 2 "Fanmill cannot pass $word to qsub; remove it" ;;
      h_rt=* | *,h_rt=*) fail 2 "Fanmill sets h_rt itself; use --time" ;;
    esac done
    case $FANMILL_FLEET_FOLDER in *\$[A-Z]*) fail 2 "Grid Engine expands the \$ in $FANMILL_FLEET_FOLDER; use --shared DIR" ;; esac
    command -v qsub >/dev/null || fail 127 "qsub is not in PATH; run fanmill up on a submit host of Grid Engine"
    hosts=$(qconf -sel) && echo "$hosts" | sed 's/^/node /; 20q'
    reply=$(echo : | qsub -verify "$@" 2>&1) || fail $(($? == 1 ? 1 : 2)) "$(printf '%s\n' "$reply" | tail -n 2)"
    echo "$reply" | grep -q '^script_file: *STDIN' || fail 2 "the options for qsub name a script; remove it, or use --setup"
    warn_of_limits "$@"
    choose_memory
    verify "$@" ;;
  submit)
    choose_memory
    verify "$@"
    [ -z "${FANMILL_JOB_AVOID:-}" ] || set -- -soft -l "hostname=!($(echo "$FANMILL_JOB_AVOID" | tr ' ' '|'))" -hard "$@"
    # A refusal or the time ends the loop. Fanmill requests the other jobs later.
    end=$(($(date +%s) + 10))
    for _ in $(seq "$FANMILL_JOB_COUNT"); do
      reply=$(request "$@") || break
      echo "$reply" | sed -En 's/^[0-9]+$/job &/p' | grep . || fail 1 "the reply has no job id: $reply"
      [ "$(date +%s)" -lt $end ] || break
    done | grep '^job ' ;;
  list)
    echo 'explain qstat -j {} && qalter -w p {}' # qstat gives the reason only if the site has set schedd_job_info
    jobs=$(query)
    problem() { printf 'problem %s %s %s\t%s\n' "$id" "$@"; }
    echo "$jobs" | while read -r id state node; do case $state in
      *d*) echo "job $id ending $node" ;;
      *E*) why=$(qstat -j "$id" | sed -n '/^error reason/{s/^[^]]*\]: //p;q;}')
        printf '%s\n' "job $id failed $node $why"
        problem job_failed "Grid Engine could not start it: $why" "if the nodes lack that folder, use --shared DIR" ;;
      *h*q*) echo "job $id waiting - held" && problem held "job $id cannot start: it is held" "release it: qrls $id" ;;
      *q*) echo "job $id waiting" ;;
      *[sST]*) echo "job $id suspended $node"
        problem suspended "Grid Engine has suspended job $id" "wait until it resumes, or replace it: qdel $id" ;;
      ?*) echo "job $id running $node" ;;
    esac done ;;
  cancel) # qdel fails for a job that has ended.
    jobs=$(query)
    echo "$jobs" | awk 'NF && index(" " ENVIRON["FANMILL_JOB_IDS"] " ", " " $1 " ") && $2 !~ /d/ &&
      (ENVIRON["FANMILL_ONLY_WAITING"] != 1 || $2 ~ /q/) { print $1 }' | xargs -r qdel >&2 ;;
esac
