#!/bin/sh
# A cluster on this machine, up and down in one line: `fanmill up` and `fanmill down` with the options
# of earlier versions.
set -eu
me=deploy/local.sh
. "$(dirname "$0")/common.sh"

usage() {
  cat <<USAGE
Usage: $me up [-w WORKERS] [-n SLOTS] [-l HOST:PORT] [-d DIR]
                           [--durability full|os] [--no-key]
       $me down [-d DIR] [--now]

up    starts a controller, a ventilator, a sink and workers on this machine, and
      waits until all are ready. fanmill up does the same, and also restarts the
      processes that die.
      -w  number of workers (default: 1)
      -n  slots per worker (default: one per usable CPU)
      -l  address of the controller (default: 127.0.0.1:21000). Port 0 selects a
          free port. With any port other than 21000, the other processes use
          free ports too.
      -d  folder for state, logs and pids
          (default: $(default_state))
      --durability full  sync every commit to the disk (default)
      --durability os    do not wait for the disk; a machine crash may lose
                         tasks and results
      --no-key           use no key; every user of this machine can then run
                         commands as you
down  shuts the cluster down after the running tasks have ended; --now stops
      them at once. Lists the batches that have tasks left; they continue at the
      next up with the same folder.

  $me up -w 2 -n 4
  seq 100 | build/bin/fanmill submit --wait --shell 'echo {} on \$(hostname)'
  $me down
USAGE
}

state=$(default_state)
verb=${1:-}
[ $# -eq 0 ] || shift
count=$#
while [ "$count" -gt 0 ]; do
  option=$1
  shift
  count=$((count - 1))
  case $option in
    -w | -n | -l | -d | --durability)
      [ "$count" -gt 0 ] || { say "$option needs a value"; exit 2; }
      value=$1
      shift
      count=$((count - 1))
      case $option in
        -w | -n)
          case $value in '' | *[!0-9]* | 0*) say "invalid number '$value' for $option (expected 1 or more)"; exit 2 ;; esac
          ;;
      esac
      case $option in
        -w) set -- "$@" --workers "$value" ;;
        -n) set -- "$@" --slots "$value" ;;
        -l) set -- "$@" --listen "$value" ;;
        -d) state=$value ;;
        --durability) set -- "$@" --durability "$value" ;;
      esac
      ;;
    --now | --no-key) set -- "$@" "$option" ;;
    -h | --help) usage; exit 0 ;;
    *) say "unknown option '$option'"; usage >&2; exit 2 ;;
  esac
done

case $verb in
  up)
    find_bin
    # shellcheck disable=SC2046  # words
    exec "$bin/fanmill" up --state "$state" $(new_cluster_options) "$@"
    ;;
  down)
    find_bin
    [ -s "$state/pids" ] || fail "there is no cluster to stop in $state"
    exec "$bin/fanmill" down --state "$state" "$@"
    ;;
  -h | --help | help) usage ;;
  *) usage >&2; exit 2 ;;
esac
