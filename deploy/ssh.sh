#!/bin/sh
# A cluster over several machines, up and down in one line: `fanmill up` and `fanmill down` with the options
# of earlier versions.
set -eu
me=deploy/ssh.sh
. "$(dirname "$0")/common.sh"

usage() {
  cat <<USAGE
Usage: $me up [-n SLOTS] [-a ADDRESS] [-p PORT] [-d DIR] [-s SSH]
                         HOST...
       $me down [-d DIR] [--now]

up    starts a controller, a ventilator and a sink here, and a worker on each
      HOST. fanmill up does the same, and also restarts the processes that die.
      HOST is any destination that ssh accepts; it must allow login without a
      password.
      -n  slots per worker (default: one per usable CPU of its host)
      -a  address of this machine as seen from the HOSTs (default: the one that
          ssh connects from)
      -p  port of the controller (default: 21000, or the next free thousand)
      -d  folder for state, logs and pids
          (default: $(default_state))
      -s  ssh command (default: ssh), for example -s 'ssh -F my_config'
down  shuts the cluster down after the running tasks have ended; --now stops
      them at once. Names the hosts that it could not reach; run it again later.

  $me up node1 node2
  seq 100 | build/bin/fanmill submit --wait --cwd / \\
    --shell 'echo {} on \$(hostname)'
  $me down
USAGE
}

state=$(default_state) hosts=0 verb=${1:-}
[ $# -eq 0 ] || shift
count=$#
while [ "$count" -gt 0 ]; do # each word goes to the end, as fanmill has it
  word=$1
  shift
  count=$((count - 1))
  case $word in
    -n) set -- "$@" --slots ;;
    -a) set -- "$@" --address ;;
    -p) set -- "$@" --port ;;
    -s) set -- "$@" --ssh ;;
    -d) ;;
    --now) set -- "$@" --now; continue ;;
    -h | --help) usage; exit 0 ;;
    -*) say "unknown option '$word'"; usage >&2; exit 2 ;;
    *) set -- "$@" "$word"; hosts=1; continue ;;
  esac
  [ "$count" -gt 0 ] || { say "$word needs a value"; exit 2; }
  if [ "$word" = -d ]; then state=$1; else set -- "$@" "$1"; fi
  shift
  count=$((count - 1))
done

case $verb in
  up)
    [ "$hosts" = 1 ] || { say "no HOST given"; usage >&2; exit 2; }
    find_bin
    # shellcheck disable=SC2046  # words
    exec "$bin/fanmill" up --state "$state" $(new_cluster_options) "$@"
    ;;
  down)
    find_bin
    [ -s "$state/pids" ] || [ -s "$state/reached_hosts" ] ||
      fail "there is no cluster to stop in $state"
    exec "$bin/fanmill" down --state "$state" "$@"
    ;;
  -h | --help | help) usage ;;
  *) usage >&2; exit 2 ;;
esac
