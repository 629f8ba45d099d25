#!/bin/bash
# The workers of fanmill up and add offer what the user has named, also after a restart. ssh-mock.sh stands in for ssh.
#   offers_test.sh BUILD_DIR
# shellcheck disable=SC2317,SC2016  # `check` and `trap` call the functions, and tasks expand the variables
set -euo pipefail
bin=$(cd "$1/bin" && pwd)
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
own=127.$((64 + ($$ >> 16 & 63))).$(($$ >> 8 & 255)).$(($$ & 255)) # no other process uses this address
export FANMILL_STATE=$work/state MOCK_HOMES=$work/homes MOCK_CLIENT=$own PATH=$bin:$PATH
unset FANMILL_CONTROLLER FANMILL_KEY CUDA_VISIBLE_DEVICES ROCR_VISIBLE_DEVICES
cd "$work"
trap 'fanmill down --now >/dev/null 2>&1 || :; rm -rf "$work"' EXIT

failed=0
check() { # check WHAT CONDITION...
  local what=$1
  shift
  if "$@"; then echo "ok: $what"; else echo "FAILED: $what"; cat said; failed=1; fi
}
code_of() { # code_of CODE COMMAND...: the output is in the file `said`
  local wanted=$1 code=0
  shift
  "$@" >said 2>&1 || code=$?
  [ "$code" = "$wanted" ]
}
says() { grep -qF -- "$1" said; }
says_not() { ! says "$1"; }
task_prints() { # task_prints TEXT SHELL_WORD OPTION...
  [ "$(timeout 60 fanmill submit --wait "${@:3}" -- sh -c "echo \"$2\"" ::: x 2>said)" = "$1" ]
}
pid_of() { awk -v name="$1" '$3 == name {print $1}' "$FANMILL_STATE/pids"; }
words_of() { tr '\0' ' ' <"/proc/$1/cmdline" >said; }
worker_on() { cut -d' ' -f1 "$MOCK_HOMES/$1"/.cache/fanmill/*/"$1"/worker; }
kill_and_await() { kill -9 "$1" && timeout 60 tail --pid="$1" -s 0.1 -f /dev/null; }

check "a size without a unit is refused" code_of 2 fanmill up --memory 8
check "so is a resource that is offered twice" code_of 2 fanmill up --offer gpu=0 --offer gpu=1

up=(fanmill up --address "$own" --durability os --workers 2)
check "two workers start" code_of 0 env CUDA_VISIBLE_DEVICES=5,7 "${up[@]}" --memory 2G --offer licence=a --tag ssd
words_of "$(pid_of worker-2)"
check "the second has no items and half of the memory" says " --tag ssd --offer gpu=none --memory 1G"
check "the same offer in another order changes nothing" code_of 0 "${up[@]}" --offer licence=a
check "and gets no notice" says_not "earlier settings"
kill_and_await "$(pid_of worker-1)"
check "a restarted worker has the offer of the first fanmill up" \
  task_prints "5,7 a" '$CUDA_VISIBLE_DEVICES $FANMILL_RESOURCE_LICENCE' --need gpu=2 --need licence=1 --memory 1G
check "another offer is recorded" code_of 0 "${up[@]}" --offer licence=b
check "with a notice" says "keep their earlier settings"

item='$(>x)`>x`;"*'
echo "n1 offer='key=$item' memory=3G tag=big" >hosts
check "a host has an offer" code_of 0 fanmill add --ssh "$here/ssh-mock.sh" --hosts hosts --tag lab
check "its item stays text, and it has both tags" \
  task_prints "$item" '$FANMILL_RESOURCE_KEY' --need key=1 --memory 3G --on big --on lab
kill_and_await "$(worker_on n1)"
check "its next worker has them too" task_prints "$item" '$FANMILL_RESOURCE_KEY' --need key=1 --on big
check "a further host is added" code_of 0 fanmill add n2
words_of "$(worker_on n2)"
check "without the offer of the first" says_not "--offer"
check "a host with another offer keeps its worker" code_of 0 fanmill add n1 --memory 4G
check "with a notice" says "its running worker keeps its settings"
check "the cluster goes down" code_of 0 fanmill down

check "a new cluster has two tools" code_of 0 "${up[@]}" --fresh --tool a=cat --tool b=cat
check "it goes down" code_of 0 fanmill down
check "and starts with another command for one tool" code_of 0 "${up[@]}" --tool a=tac
words_of "$(pid_of worker-1)"
check "its workers keep the other tool" says "--tool b=cat --tool a=tac"
check "and lose the replaced command" says_not "a=cat"
exit $failed
