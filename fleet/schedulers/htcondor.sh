#!/bin/sh
# Fanmill's scheduler script for HTCondor; see docs/SCHEDULERS.md. The options are submit commands, such as:
# accounting_group=lab. HTCondor carries the worker and the key, so the nodes need no shared folder.
mib_per_cpu=1024 # for tasks that declare no memory
defaults='
request_disk = 2G
stream_error = true
notification = never
' # Add the commands of your site here. The options override them.

set -eu
verb=$1 && shift
ours="FanmillFleet =?= \"$FANMILL_FLEET\""
fail() { printf '%s\n' "$2" >&2 && exit "$1"; }
# Sets $reply. A failing condor_q prints a page of general advice behind the cause.
query() { reply=$(condor_q -constraint "$@" 2>&1) || fail 1 "$(printf '%s\n' "$reply" | sed '/^Extra Info/,$d')"; }

# Prints the submit description. The last value of a command wins.
describe() {
  [ "$FANMILL_JOB_GPUS" = 0 ] || echo "request_gpus = $FANMILL_JOB_GPUS"
  printf '%s\n' "request_memory = $((FANMILL_JOB_MIB > 0 ? FANMILL_JOB_MIB : mib_per_cpu * FANMILL_JOB_CPUS))M" \
    "request_cpus = $FANMILL_JOB_CPUS" "batch_name = $FANMILL_FLEET" "$(avoidance)" "$defaults" "$@" \
    "MY.FanmillFleet = \"$FANMILL_FLEET\"" 'should_transfer_files = YES' 'transfer_output_files = ""' \
    "periodic_remove = JobStatus == 2 && time() - EnteredCurrentStatus > $FANMILL_JOB_SECONDS"
}

# Prints some nodes whose slots, once empty, would hold these CPUs, MiB of memory, GPUs and KiB of disk.
nodes_for() {
  condor_status -limit 20 -af 'strcat("node ", Machine)' -constraint "SlotType =!= \"Dynamic\" && TotalSlotCpus >= $1 &&
    TotalSlotMemory >= $2 && (TotalSlotGPUs ?: 0) >= $3 && TotalSlotDisk >= $4"
}
lack() { echo "no slot of the pool is large enough (CPUs: $1, memory: $2 MiB, GPUs: $3, disk: $(($4 / 1024)) MiB)"; }

# Prints a requirement that avoids the bad nodes in a job's first hour, if the pool has another one. A rank would lose to the pool's own.
avoidance() {
  [ -n "${FANMILL_JOB_AVOID:-}" ] || return 0
  other="!regexp(\"^($(echo "$FANMILL_JOB_AVOID" | tr ' ' '|'))([.].*)?\$\", Machine)"
  [ -z "$(condor_status -limit 1 -af Machine -constraint "$other")" ] || echo "requirements = ($other || time() - QDate > 3600)"
}

# HTCondor copies the file of --remote-env through this link when a job starts. Fails if there is no such file.
link_remote_env() {
  file=$(cat "$FANMILL_FLEET_FOLDER/remote-env.path" 2>/dev/null) && [ -f "$file" ] && ln -sf "$file" "$FANMILL_FLEET_FOLDER/remote-env"
}

case $verb in
  check)
    env | sed -En 's/^(CONDOR_CONFIG|_(CONDOR|condor)_(SCHEDD_HOST|SCHEDD_NAME|COLLECTOR_HOST))=/place &/p'
    own='queue|executable|arguments|args|cmd|error|err|initial_?dir|iwd|cluster(id)?|process|procid|FanmillFleet|noop_job'
    own="$own|(should_)?transfer_.*|max_(idle|materialize|retries)|materialize_.*|retry_until|on_exit_remove|leave_in_queue"
    matches() { printf '%s\n' "$word" | grep -Eiq "$1"; }
    for word; do
      matches '^[+]?[a-z_][a-z0-9_.]* *=' || fail 2 "invalid option '$word' (expected a submit command, NAME=VALUE)"
      ! matches '[$][a-z_]*[(]|[\][[:space:]]*$' || fail 2 "HTCondor would expand the \$( ) or \\ in '$word'; remove it"
      ! matches "^([+]|my[.])?($own|periodic_?remove) *=" || fail 2 "Fanmill cannot pass '$word' to HTCondor; remove it"
    done
    case $FANMILL_FLEET_FOLDER in *[\$,]*) fail 2 "HTCondor misreads the \$ or comma in $FANMILL_FLEET_FOLDER; use --shared DIR" ;; esac
    command -v condor_submit >/dev/null || fail 127 "condor_submit is not in PATH; run fanmill up on an access point of HTCondor"
    query false -af ClusterId
    reply=$(describe "$@" executable=/bin/sh | condor_submit -dry-run - - -queue 1 2>&1) || fail 2 "${reply#Dry-Run job(s)}"
    printf '%s\n' "$reply" | sed -n 's/^WARNING: /notice HTCondor: /p'
    amount() { printf '%s\n' "$reply" | awk -F = -v name="request$1" 'tolower($1) == name { n = $2 } END { printf "%.0f", n }'; }
    set -- "$(amount cpus)" "$(amount memory)" "$(amount gpus)" "$(amount disk)"
    nodes=$(nodes_for "$@") || exit 1
    echo "$nodes" | grep . || fail 1 "$(lack "$@")" ;;
  submit) # env sets the variable, because the command "environment" belongs to the user.
    start="FANMILL_JOB_DISK_MIB=\$\$([int(RequestDisk/1024)]) /bin/sh ./${FANMILL_JOB_SCRIPT##*/}"
    secrets=key
    if link_remote_env; then secrets='key, remote-env'; fi
    reply=$(describe "$@" 'executable = /usr/bin/env' 'transfer_executable = false' "initialdir = $FANMILL_FLEET_FOLDER" \
      "arguments = $start \$(Cluster).\$(Process) ./${FANMILL_JOB_PROGRAM##*/}/start ./key" "error = \$(Cluster).\$(Process).log" \
      "transfer_input_files = $FANMILL_JOB_SCRIPT, $FANMILL_JOB_PROGRAM, $secrets" "encrypt_input_files = $secrets" |
      condor_submit -terse - -queue "$FANMILL_JOB_COUNT")
    echo "$reply" | awk -F '[. ]' '/^[0-9]+[.][0-9]+ - / { for (n = $2; n <= $5; n++) print "job " $1 "." n }' ;;
  renew) link_remote_env ;;
  list)
    echo 'explain condor_q -better-analyze {}'
    query "$ours" -af 'strcat("job ", ClusterId, ".", ProcId)' JobStatus 'HoldReasonCode ?: 0' \
      'int(RequestCpus ?: 0)' 'int(RequestMemory ?: 0)' 'int(RequestGPUs ?: 0)' 'int(RequestDisk ?: 0)' \
      'RemoteHost ?: "-"' 'HoldReason ?: LastRejMatchReason ?: ""'
    problem() { printf 'problem %s %s %s\t%s\n' "$id" "$@"; }
    job() { printf '%s\n' "job $id $1 ${node##*@}${2:+ $2}"; }
    asked=
    printf '%s\n' "$reply" | sed -n 's/^job //p' | sort -s -k 4,7 | while read -r id status hold cpus mib gpus kib node why; do
      case $status.$hold in
        1.*) job waiting "$why"
          set -- "$cpus" "$mib" "$gpus" "$kib"
          [ "$asked" = "$*" ] || { asked=$* && nodes=$(nodes_for "$@"); } || nodes=unknown
          [ -n "$nodes" ] || problem request "job $id cannot start: $(lack "$@")" "request less; see condor_q -better-analyze $id" ;;
        3.* | 6.*) job ending ;;
        4.*) job ended ;;
        5.1 | 5.15) job waiting held && problem held "job $id cannot start: it is held: $why" "release it: condor_release $id" ;;
        5.34) job failed "$why" && problem job_failed "HTCondor held it: $why" "give the tasks more with --memory, or the jobs with request_disk=" ;;
        5.*) job failed "$why" && problem job_failed "HTCondor held it: $why" "remove the cause, then run fanmill up again" ;;
        7.*) job suspended && problem suspended "HTCondor has suspended job $id" "wait until it resumes, or replace it: condor_rm $id" ;;
        *) job running ;;
      esac
    done ;;
  cancel) # condor_rm also fails if no job matches.
    these="$ours && JobStatus != 3 && stringListMember(strcat(ClusterId, \".\", ProcId), \"$FANMILL_JOB_IDS\")"
    [ "$FANMILL_ONLY_WAITING" != 1 ] || these="$these && (JobStatus == 1 || JobStatus == 5)"
    condor_rm -constraint "$these" || { query "$these" -af ClusterId && [ -z "$reply" ]; } ;;
esac
