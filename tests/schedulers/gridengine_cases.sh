#!/bin/bash
# The states and options of a real Grid Engine, which the scenario does not meet. real.sh runs this file.
# shellcheck disable=SC2016,SC2317  # the dollar signs are text, and "check" calls the functions
set -euo pipefail
name=gridengine awkward='a b,c:$(touch d)"'\'
# shellcheck source=tests/schedulers/verbs.sh
. "$(dirname "$0")/verbs.sh"
# shellcheck source=tests/schedulers/gridengine_jobs.sh
. "$(dirname "$0")/gridengine_jobs.sh"
stop_clock

check "check names the node" exits 0 '^node head$' verb check -q all.q
check "an unknown option is wrong usage" exits 2 'invalid option.*-zork' verb check -zork
check "so is an option without its value" exits 2 . verb check -q
check "so is a stray word" exits 2 stray verb check stray
check "so is a script" exits 2 'name a script' verb check /etc/profile
check "an unknown queue is reported" exits 1 'unknown queue "nope"' verb check -q nope
check "too many CPUs are reported" exits 1 'no queue suits' verb CPUS=9 MIB=100 check
check "too much memory is reported" exits 1 'no host has' verb MIB=99999999 submit
check "a load value passes" exits 0 node verb MIB=100 check -l mem_free=1M
check "these calls have made no job" prints "" qstat

running=$(ids CPUS=2 MIB=301 submit -ac 'note=$(touch e) f' -pe smp 3 -soft -l mem_total=1M)
check "a job runs" is_listed "^job $running running head$"
check "its log is in the awkward folder" within 30 shows "^started $running$" cat "$FANMILL_FLEET_FOLDER/$running.log"
check "its memory counts for each slot" shows '^hard resource_list.*mem_free=151M' qstat -j "$running"
check "the user's slots win" shows 'smp range: 3' qstat -j "$running"
check "an option stays text" shows 'note=\$\(touch e\) f' qstat -j "$running"
qmod -sj "$running"
check "a suspended job is reported" is_listed "^problem $running suspended"
qmod -usj "$running"
verb "IDS=$running" cancel

running=$(ids submit -r y)
held=$(ids MIB=300 submit -h -l mem_free=7M)
waiting=$(ids CPUS=9 submit -w n)
broken=$(FANMILL_FLEET_FOLDER=/absent ids submit)
foreign=$(qsub -terse -h -N "${FANMILL_FLEET}0" -b y true)
check "the user's memory wins" shows '^hard resource_list.*mem_free=7M' qstat -j "$held"
check "a held job is reported" is_listed "^problem $held held .*qrls $held"
check "a job in the error state has failed" is_listed "^job $broken failed - .*can't chdir to /absent"
is_listed "^job $running running"
cancel_waiting "$running $held $waiting $broken $foreign 9999"
check "only waiting jobs are cancelled on request" within 30 prints "$running" ids list
check "another fleet's job has stayed" qdel "$foreign"
verb "IDS=$running" cancel
check "one call submits several jobs" shows '^[0-9]+ [0-9]+ [0-9]+$' ids COUNT=3 SECONDS=2 submit
check "the time limit ends them" within 60 prints "" ids list

qmod -d all.q
waiting=$(ids submit)
check "explain names a disabled queue" within 30 shows 'all.q.* is disabled' explain "$waiting"
limit_jobs() { qconf -sconf | sed "1d; s/^max_u_jobs .*/max_u_jobs $1/" >global && qconf -Mconf global; }
limit_jobs 3
check "a limit on jobs admits some" exits 0 '^[0-9]+ [0-9]+$' ids COUNT=1000 submit
check "and then none" exits 1 'only 3 jobs' verb submit
verb "IDS=$(ids list)" cancel
qmod -e all.q

echo '-l h_vmem=1G' >.sge_request
check "check warns of a default limit on memory" exits 0 '^notice .*h_vmem=1G' verb check
rm .sge_request
define_vmem() { qconf -sc | sed "s/^h_vmem .*/h_vmem h_vmem MEMORY <= $* 0/" >resources && qconf -Mc resources; }
define_vmem YES YES 2G
check "also of the default of a consumable" exits 0 '^notice .*h_vmem=2G' verb check
define_vmem FORCED YES 0
check "a forced resource has a cure" exits 1 memory_resource= verb check
sed 's/^memory_resource=mem_free/memory_resource=h_vmem/' "$scripts/gridengine.sh" >gridengine.sh
for mib in 0 4000; do scripts=. check "that cure works for $mib MiB" exits 0 node verb CPUS=2 MIB=$mib check; done
define_vmem YES NO 0

PATH=${PATH#*:} # The fleets get the real clock.
FANMILL_STATE=$HOME/limited fills_limit 3 'only 3 jobs' --time 20m
limit_jobs 0

# The rest uses a copy of the script that can request GPUs.
fanmill up --print-scheduler gridengine | sed 's/^gpu_resource=/&gpu/' >site
chmod +x site
fanmill up --scheduler ./site --time 20m --slots 2 --max-workers 2 --idle-timeout 2s --shared "$FANMILL_FLEET_FOLDER" \
  -- -v CUDA_VISIBLE_DEVICES=0
check "a task with a GPU has a job with one" \
  exits 0 'resource_list.*gpu=1' timeout 90 fanmill submit --wait --need gpu=1 -- sh -c 'qstat -j "$JOB_ID"' ::: 1
within 60 prints "" qstat
fanmill submit --memory 100M -- sh -c 'echo "$JOB_ID" >~/job; sleep 5802 & sleep 5802' ::: 1
sleeps() { pgrep -cf '^sleep 5802' || :; }
within 90 prints 2 sleeps
job=$(cat job)
check "the worker offers only the job's share" shows 'slots=1 .*memory="100 MiB"' fanmill logs --host "$job"
qdel "$job"
check "the worker leaves in order at the warning of qdel" within 60 shows event=left fanmill logs --host "$job"
within 90 grep -vx "$job" job
fanmill down --now
sed -i 's/ -notify / /' site
fanmill up --scheduler ./site --time 20m
within 90 prints 2 sleeps
qmod -d all.q
qdel -u alice
check "a qdel without a warning leaves no task" within 30 prints 0 sleeps
check "and the cluster stops without an error" fanmill down --now

qconf -km
check "list fails without the master" within 90 exits 1 qmaster verb list
check "check does not blame the options then" exits 1 qmaster verb check
exit $failed
