#!/bin/bash
# Starts a fleet, and runs the cases of one engine on it. real.sh starts this script as an ordinary user.
#   part.sh PART
set -euo pipefail
here=$(dirname "$0")
# shellcheck source=tests/schedulers/checks.sh
. "$here/../../schedulers/checks.sh"
trap 'fanmill down --now' EXIT
no_outside_contact='! nstat -as IpOutNoRoutes | grep IpOutNoRoutes'

if [ "$1" = nested ]; then
  fanmill as-slurm fanmill up --slurm --address 10.99.0.1 --time 30m --max-workers 2 --slots 2
  check "Snakemake runs on jobs of the real Slurm" fanmill as-slurm python "$here/snakemake_cases.py"
  check "the real Slurm has run workers" shows fanmill squeue --states=all --noheader --format=%j
  check "it has run nothing else" exits 1 '' grep -v fanmill <(squeue --states=all --noheader --format=%j)
else
  fanmill up --slots 2 --memory 4G h1 h2
  check "$1 runs on two hosts" fanmill as-slurm python "$here/$1_cases.py"
  for host in h1 h2; do
    check "$host sees neither Fanmill nor its state" ssh $host "test ! -e $(type -p fanmill) -a ! -e ~/.local/state/fanmill/key"
    check "$host has tried no outside address" ssh $host "$no_outside_contact"
  done
fi
check "this machine has tried no outside address" sh -c "$no_outside_contact"
exit $failed
