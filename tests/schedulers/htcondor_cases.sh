#!/bin/bash
# The states and options of a real HTCondor, which the scenario does not meet. real.sh runs this file.
# shellcheck disable=SC2016,SC2317  # the dollar signs are text, and "check" calls the functions
set -euo pipefail
name=htcondor awkward='a b:#(c)"`d`'\'
# shellcheck source=tests/schedulers/verbs.sh
. "$(dirname "$0")/verbs.sh"

check "check names the node" exits 0 '^node head$' verb GPUS=1 check accounting_group=lab
check "an invalid value is wrong usage" exits 2 nope verb check universe=nope
check "an unknown command gets a notice" exits 0 '^notice .*typo' verb check reqest_memory=1G
for request in CPUS=9 MIB=99999 GPUS=2; do check "$request is too much" exits 1 'no slot' verb $request check; done
check "so is the user's request" exits 1 'memory: 1048576 MiB' verb check request_memory=1T
check "a limit on jobs refuses the whole request" exits 1 MAX_JOBS_PER_OWNER verb COUNT=1000 submit
check "these calls have made no job" prints "" condor_q -af ClusterId

running=$(ids CPUS=2 MIB=300 submit request_memory=400M 'batch_name=a b, c:`d`')
check "a job runs, also with another batch name" is_listed "^job $running running head$"
check "its log is in the awkward folder" within 30 shows "^started $running " cat "$FANMILL_FLEET_FOLDER/$running.log"
check "the user's options win, and stay text" \
  prints '2 400 a b, c:`d`' condor_q "$running" -af RequestCpus RequestMemory JobBatchName
condor_suspend "$running"
check "a suspended job is reported" is_listed "^problem $running suspended"
condor_continue "$running"

unmatched=$(ids submit 'requirements=Machine=="none"')
check "explain names the condition that no node meets" shows ' 0 +Machine == "none"' explain "$unmatched"
verb "IDS=$unmatched" cancel

held=$(ids submit hold=true)
waiting=$(ids COUNT=2 CPUS=9 submit)
patient=$(ids CPUS=8 submit)
late=$(ids SECONDS=1 submit)
foreign=$(FANMILL_FLEET=other ids submit hold=true)
check "a held job is reported" is_listed "^problem $held held .*condor_release $held"
check "an impossible job is reported" is_listed "^problem ${waiting#* } request .*CPUs: 9"
check "the time limit ends a job" within 60 shows PeriodicRemove condor_history "$late" -af RemoveReason
check "a job that waits its turn has no problem" prints 1 grep -c " $patient " <(verb list)
is_listed "^job $running running"
cancel_waiting "$running $held $waiting $patient $late $foreign 9999.0"
check "only waiting jobs are cancelled on request" within 30 prints "$running" ids list
check "a cancel that spares all jobs succeeds" cancel_waiting "$running"
check "another fleet's job has stayed" condor_rm "$foreign"
condor_hold "$running"
check "a job that its user holds waits" is_listed "^job $running waiting"
rm "$FANMILL_FLEET_FOLDER/key"
condor_release "$running"
check "a job without its files has failed" is_listed "^job $running failed .*No such file"
verb "IDS=$running" cancel
check "cancel removes it" within 30 prints "" ids list

# The rest uses real workers.
fanmill up --scheduler htcondor --time 20m --slots 3 --max-workers 2 --idle-timeout 5s --shared "$FANMILL_FLEET_FOLDER" \
  -- request_disk=400M environment=SITE=lab
run() { timeout 90 fanmill submit --wait "${@:2}" -- sh -c "$1" ::: 1; }
check "the node shares no folder" prints "" run "ls -A '$HOME'"
check "a task has PATH, HOME and one thread" prints 3 run 'env | grep -Ec "^(PATH=.|HOME=/|OMP_NUM_THREADS=1$)"'
check "the job has its disk limit, and the user's variables" prints '400 lab' run 'echo "$FANMILL_JOB_DISK_MIB $SITE"'
check "its worker offers only the job's share" \
  shows 'slots=3 .*memory="0 bytes" items=none' fanmill logs --host "$(run 'echo "$FANMILL_JOB_ID"')"
check "a task with a GPU gets a job with one" prints GPU-1a2b3c4d run 'echo "$CUDA_VISIBLE_DEVICES"' --need gpu=1
echo text >sent
check "sent files arrive in the job's directory" exits 0 "^$W/node/execute/" run 'cat sent && pwd -P' --send sent
within 60 prints "" condor_q -af ClusterId
batch=$(fanmill submit -- sh -c '[ "$FANMILL_ATTEMPT" != 1 ] || sleep 5802; echo once' ::: 1)
within 90 pgrep -f '^sleep 5802'
condor_vacate_job -all
check "the task of a vacated job has one result" prints once timeout 120 fanmill results "$batch"
check "the cluster stops" fanmill down

condor_off -fast -schedd
check "list fails without the schedd" within 60 exits 1 . verb list
check "so does cancel" exits 1 . verb IDS=1.0 cancel
check "check does not blame the options then" exits 1 . verb check
exit $failed
