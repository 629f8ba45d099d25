#!/bin/bash
# Tests one scheduler script, with stand-ins for the scheduler's programs. Their outputs, here and in outputs/, are
# recorded from Grid Engine 8.1.9 and HTCondor 23.9.6. Those for PBS and LSF are only written after the manuals.
#   scripts_test.sh gridengine|htcondor|pbs|lsf
# shellcheck disable=SC2016,SC2317  # the dollar signs are text, and "check" calls the functions
set -euo pipefail
outputs=$(cd "$(dirname "$0")/outputs" && pwd)
HOME=$(mktemp -d)
trap 'rm -rf "$HOME"' EXIT
name=$1 awkward='a b:"`c`'\'
# shellcheck source=tests/schedulers/verbs.sh
. "$(dirname "$0")/verbs.sh"
cd "$HOME"

# The script must not find a real scheduler of this machine.
mkdir bin
for program in awk bash cat echo env grep head id ln rm sed seq sh sleep sort tail tr xargs; do type -P $program; done |
  xargs -d '\n' ln -s -t bin
cat >stand-in <<'END'
#!/bin/sh
printf '[%s]' "$@" >"$0.arguments"
case $0 in *sub*) cat >"$0.input" ;; esac
. "$0.reply"
END
chmod +x stand-in
stop_clock
export HOME PATH=$HOME/clock:$HOME/bin

# replies PROGRAM STDOUT [CODE STDERR]: sets the reply of a stand-in.
replies() {
  [ -e "bin/$1" ] || ln -s ../stand-in "bin/$1"
  printf '%s\n' "$2" >"bin/$1.out"
  printf %s "${4:-}" >"bin/$1.err"
  echo 'cat "$0.out"; cat "$0.err" >&2;' exit "${3:-0}" >"bin/$1.reply"
}
# got PROGRAM TEXT: the last call had these [arguments].
got() { [[ $(<"bin/$1.arguments") = *"$2"* ]] || { cat "bin/$1.arguments" && false; }; }
# Prints the states, the nodes and the causes of list in one line.
states() {
  verb list | awk '$1 == "job" { printf "%s%s %s %s", comma, $2, $3, ($4 == "" ? "-" : $4); comma = ", " }
    $1 == "problem" && /.\t./ { printf " (%s)", $3 }'
}
refuses() {
  local word
  for word; do check "the option $word is refused" exits 2 . verb check "$word"; done
}
# check_submit PROGRAM ID: the checks for the schedulers that read a shell script from stdin.
check_submit() {
  check "GPUs need an edit" exits 1 'set gpu_.*--print-scheduler' verb GPUS=1 submit
  check "one call submits many jobs" prints 21 grep -c ^job <(verb COUNT=21 submit)
  TICK=6 check "a slow scheduler gets fewer" prints "$2 $2" ids COUNT=1000 submit
  local usual
  usual=$(<"bin/$1.reply")
  echo 'case $* in *"-w v"*) ;; *) [ ! -e full ] || { echo quota >&2; exit 25; }; : >full ;; esac;' "$usual" >"bin/$1.reply"
  check "a quota may admit some jobs" prints "$2" ids COUNT=1000 submit
  check "a full quota fails submit" exits 1 quota verb submit
  echo "$usual" >"bin/$1.reply"
  check "submit prints the ids" prints "$2 $2" ids COUNT=2 CPUS=2 MIB=301 SECONDS=61 submit -P 'a $(b), c'
  check "an option stays text" got "$1" '[-P][a $(b), c]'
  JOB_SLEEP=0 JOB_ID=$2 PBS_JOBID=$2 LSB_JOBID=$2 sh "bin/$1.input" 2>>"$FANMILL_FLEET_FOLDER/$2.log"
  check "the job runs its script" prints "started $2" cat "$FANMILL_FLEET_FOLDER/$2.log"
}

test_gridengine() {
  refuses -N -t -sync -o -@ -clear a=1,h_rt=5
  FANMILL_FLEET_FOLDER='/a$HOME' check "a folder with a variable is refused" exits 2 --shared verb check
  replies qhost "   <hostvalue name='mem_total'>23.5G</hostvalue>"
  replies qsub 7
  check_submit qsub 7
  check "the request has the job's size" got qsub '[h_rt=61][-pe][smp][2][-l][mem_free=151M]'
  check "too much memory is refused" exits 1 'no host has' verb MIB=25000 submit
  replies qconf "mem_free mf MEMORY <= FORCED YES 0 0"
  verb submit
  check "a forced memory is always requested" got qsub '[mem_free=2048M]'
  replies qconf "h_vmem h_vmem MEMORY <= YES YES 1G 0"
  replies qsub $'script_file: STDIN\nhard resource_list:  h_rt=60,h_data=2G'
  for limit in h_vmem=1G h_data=2G; do check "check warns of the default $limit" exits 0 "^notice .*$limit" verb check; done
  check "but not if the user replaces it" prints "" sed -n /^notice/p <(verb check -l h_vmem=4G,h_data=4G)
  replies qsub "" 1 "verification: no suitable queues"
  check "an impossible job is refused" exits 1 'no queue suits' verb submit
  replies qstat "$(<"$outputs/gridengine-jobs.xml")"
  check "list knows the states" prints "1 running head, 2 suspended head (suspended), 3 ending head, 5 waiting -, \
6 failed - (job_failed), 4 waiting - (held)" states
  replies qdel ""
  cancel_waiting 1 2 4 5 7 66
  check "cancel spares started and foreign jobs" prints '[5][4]' cat bin/qdel.arguments
  replies qstat "$(head -n 20 "$outputs/gridengine-jobs.xml")"
  check "a cut reply fails list" exits 1 qstat verb list
  replies qstat "" 1 "error: commlib error: got select error (Connection refused)"
  check "a failed query fails list" exits 1 refused verb list
}

test_htcondor() {
  refuses 'queue 5' Queue=5 -name max_idle=1 +FanmillFleet=1 'a=$(b)' 'a=$ENV(b)' "a=b\\"
  FANMILL_FLEET_FOLDER=/a,b check "a folder with a comma is refused" exits 2 --shared verb check
  replies condor_submit "12.0 - 12.2"
  check "submit prints the ids" prints "12.0 12.1 12.2" ids COUNT=3 CPUS=2 GPUS=1 submit 'request_cpus=`a b`'
  check "the user's request follows the job's size" prints 'request_gpus = 1
request_memory = 2048M
request_cpus = 2
request_cpus=`a b`' grep '^request_[cgm]' bin/condor_submit.input
  replies condor_submit "" 1 "ERROR: Can't find address of local schedd"
  check "a refusal fails submit" exits 1 schedd verb submit
  replies condor_q "$(<"$outputs/htcondor-jobs.txt")"
  replies condor_status ""
  local all="1.0 running head, 1.1 suspended head (suspended), 2.0 waiting - (held), 4.0 failed - (job_failed), 3.0 waiting -"
  check "list knows the states" prints "$all (request)" states
  replies condor_status "" 1
  check "a silent collector makes no job impossible" prints "$all" states
  replies condor_q "job 5.0 5 34 1 1024 0 2097152 - Job has gone over cgroup memory limit of 1024 megabytes."
  check "a job above its memory has failed" exits 0 '^job 5.0 failed - .*memory limit' verb list
  check "the cure is more memory" exits 0 '^problem 5.0 job_failed .*--memory' verb list
  replies condor_rm "" 1
  check "cancel fails if jobs stay" exits 1 '' cancel_waiting 3.0
  replies condor_q ""
  check "but not if they have gone" cancel_waiting 3.0
  check "an empty queue is no failure" prints "" ids list
  replies condor_q "" 1 "Error: Can't find address for schedd head"
  check "a failed query fails list" exits 1 schedd verb list
}

test_pbs() {
  check "check warns first" shows '^notice .*never run' verb check
  refuses -Nname -J1-5 -I -Wblock=true -lwalltime=5 -qa@b -q script.sh
  replies qsub 7.server
  check_submit qsub 7.server
  check "the request has the job's size" got qsub '[walltime=61][-l][select=1:ncpus=2:mem=301mb]'
  verb submit -l select=1:ncpus=8
  check "the user's select replaces it" got qsub '[walltime=600][-l][select=1:ncpus=8]'
  replies qselect ""
  check "check accepts usual options" verb check -q long -l place=excl -V
  check "an empty queue is no failure" prints "" ids list
  replies qselect "$(printf '%s.s\n' {1..7})"
  replies qstat "$(printf 'Job Id: %s\n    job_state = %s\n    %s\n\n' 1.s R 'exec_host = n1/0*2' \
    2.s Q 'comment = Can Never Run: Insufficient amount of resource: ncpus' 3.s H 'Hold_Types = u' \
    4.s H 'comment = job held, too many failed attempts to run' 5.s S 'exec_host = n2/1' 6.s E 'exec_host = n2/0')" \
    153 "qstat: Unknown Job Id 7.s"
  check "list knows the states, also if a job ends meanwhile" prints "1.s running n1, 2.s waiting - (request), \
3.s waiting - (held), 4.s failed - (job_failed), 5.s suspended n2 (suspended), 6.s ending n2" states
  replies qdel ""
  cancel_waiting 2.s 11.s
  check "cancel selects the waiting jobs" got qselect '[-s][QHW]'
  check "and removes the named ones" prints '[2.s]' cat bin/qdel.arguments
  replies qstat "" 1
  check "a failure without a message fails list" exits 1 qstat verb list
  replies qselect "" 1 "qselect: cannot connect to server s (errno=15010)"
  check "a failed query fails list" exits 1 connect verb list
}

test_lsf() {
  check "check warns first" shows '^notice .*never run' verb check
  refuses -J -K -Is -W -pack script.sh
  replies bsub "Job <7> is submitted to default queue <normal>."
  check_submit bsub 7
  check "the request has the job's size" got bsub '[-W][2][-n][2][-M][301MB][-R][rusage[mem=301MB]][-R][span[hosts=1]]'
  verb MIB=300 GPUS=1 submit -n 8 -M 1GB -gpu -
  check "the user's options replace it" got bsub '[-W][10][-R][span[hosts=1]][-n][8]'
  replies bjobs "" 255 "Job <$FANMILL_FLEET> is not found"
  check "check accepts usual options" verb check -q long -x -R 'select[a && b]'
  check "an empty queue is no failure" prints "" ids list
  replies bjobs $'1 RUN n1 -\n2 PEND - New job is waiting for scheduling;\n3 PSUSP - -\n4 SSUSP n2 -\n5 UNKWN n3 -'
  check "list knows the states" \
    prints "1 running n1, 2 waiting -, 3 waiting - (held), 4 suspended n2 (suspended), 5 running n3" states
  replies bkill ""
  cancel_waiting 1 2 33
  check "cancel spares started jobs" prints '[2]' cat bin/bkill.arguments
  for code in 0 255; do
    replies bjobs "" "$code" "LSF is down. Please wait ..."
    check "a failed query with the exit code $code fails list" exits 1 'LSF is down' verb list
  done
}

check "check reports a missing program" exits 127 'not in PATH' verb check
check "an unknown verb does nothing" prints "" verb unknown
"test_$name"
check "list names a command that explains a job" shows '^explain .* \{\}$' verb list
exit $failed
