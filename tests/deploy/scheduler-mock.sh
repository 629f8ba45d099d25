#!/bin/sh
# A scheduler script whose jobs are processes of this machine. Its option is a folder with a file for each job.
# Like Kubernetes, it keeps the logs, and lists a job until it is cancelled. The commands in the folder's files
# before-VERB and after-VERB add faults.
# shellcheck disable=SC1090  # the test writes those files
verb=$1 queue=$2
echo "$verb" >>"$queue/calls"
[ ! -e "$queue/before-$verb" ] || . "$queue/before-$verb"
case $verb in
  check) printf '%s\n' "place QUEUE=$queue" 'node 127.0.0.1' ;;
  submit)
    id=1.$(grep -c submit "$queue/calls")
    env -i setsid sh "$FANMILL_JOB_SCRIPT" "$id" >"$queue/$id.log" 2>&1 &
    echo $! >"$queue/$id.job"
    echo "job $id" ;;
  list)
    for file in "$queue"/*.job; do
      [ -e "$file" ] || continue
      if grep -qs '^State:.[^Z]' "/proc/$(cat "$file")/status"; then state=running; else state=ended; fi
      echo "job $(basename "$file" .job) $state here"
    done ;;
  cancel)
    for id in $FANMILL_JOB_IDS; do
      [ -z "$FANMILL_ONLY_WAITING" ] || continue
      kill -9 "-$(cat "$queue/$id.job")" 2>/dev/null
      rm "$queue/$id.job" "$queue/$id.log"
    done ;;
  log) cat "$queue/$FANMILL_JOB_IDS.log" ;;
esac
[ ! -e "$queue/after-$verb" ] || . "$queue/after-$verb"
