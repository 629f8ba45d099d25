#!/bin/bash
# A user trains a PyTorch model for eight settings on the hosts h1 and h2. training.sh starts this script.
# shellcheck disable=SC2317  # "check" calls the functions
set -euo pipefail
# shellcheck source=tests/schedulers/checks.sh
. "$(dirname "$0")/../schedulers/checks.sh"
rates=(0.01 0.02 0.03 0.05 0.08 0.1 0.15 0.2)

# add_table FIRST LAST
add_table() { seq "$1" "$2" | awk -v OFS=, '{print sin($1), cos(3 * $1), sin($1) * cos(3 * $1)}' >"data/$1.csv"; }

# equals_the_loop COMMAND...: the command prints the numbers of the plain loop, from both hosts and without a warning.
equals_the_loop() {
  "$@" >~/stdout 2>~/stderr || { tail -n 20 ~/stderr && return 1; }
  cut -d ' ' -f 2- ~/stdout | diff ~/loop - &&
    prints $'h1\nh2' sort -u <(cut -d ' ' -f 1 ~/stdout) &&
    prints '' cat ~/stderr
}

# train WHEN
train() {
  python -m lab.train --epochs 20 "${rates[@]}" | cut -d ' ' -f 2- | tee -a ~/all-loops | tee ~/loop
  check "submit gives these numbers $1" equals_the_loop fanmill submit --wait -k --min-workers 2 \
    --software "$CONDA_PREFIX" --send . python -m lab.train --epochs 20 ::: "${rates[@]}"
  check "an Executor gives these numbers $1" equals_the_loop python sweep.py --epochs 20 "${rates[@]}"
}

cp -r "$(dirname "$0")/lab" ~/project
cd ~/project
mkdir data
add_table 1 32
pip install -q --no-index --no-build-isolation -e .
for host in h1 h2; do
  check "$host sees neither the project nor the environment" ssh $host "test ! -e $PWD && test ! -e $CONDA_PREFIX"
done
fanmill up --slots 1 h1 h2
trap 'fanmill down --now' EXIT

train "at first"
sed -i 's/^WIDTH = 8/WIDTH = 12/' src/lab/train.py
add_table 33 48
train "after an edit of the code and the data"
check "each setting and the edit change the loss" prints 16 grep -c . <(cut -d ' ' -f 2 ~/all-loops | sort -u)
exit $failed
