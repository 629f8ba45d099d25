#!/bin/bash
# Stands in for ssh or for a command of Slurm, by the name of its link. Every host is this machine.
# Slurm has no arrays and one node: the first job runs, and all others wait.
jobs=$HOME/.jobs
mkdir -p "$jobs"
case ${0##*/} in
  ssh) exec "$(dirname "$(realpath "$0")")/../deploy/ssh-mock.sh" "${@: -2}" ;;
  sinfo) echo 127.0.0.1 ;;
  squeue) cat "$jobs"/* 2>/dev/null || : ;;
  scancel) grep -ls PENDING "$jobs"/* | xargs -r rm -f ;;
  sbatch)
    script=$(cat)
    [ "$1" != --test-only ] || exit 0
    [[ $* != *--array=* ]] || { echo 'Invalid job array specification' >&2; exit 1; }
    id=$(($(cat "$jobs/.last" 2>/dev/null) + 1))
    if [ "$id" = 1 ]; then
      echo '1|RUNNING|node1|None' >"$jobs/1"
      export SLURM_JOB_ID=1 SLURM_CPUS_ON_NODE=1
      (setsid --wait sh -c "$script"; rm "$jobs/1") </dev/null >/dev/null 2>&1 &
    else
      echo "$id|PENDING||Resources" >"$jobs/$id"
    fi
    echo "$id" | tee "$jobs/.last"
    ;;
esac
