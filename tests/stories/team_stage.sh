#!/bin/bash
# This part precedes the usual start in the stories of a team. They have their own network, so the door's port is free.
if [ -n "${STORY:-}" ]; then
  [ -n "${HAS_NETWORK:-}" ] || HAS_NETWORK=yes exec unshare --net bash "$0"
  ip link set lo up
  nproc >"$STORY/cpus"
fi

# admin WORDS...: runs fanmill with the cluster's key. The workers must not inherit the user's secret or keys.
admin() {
  echo "+ admin $*" >&2
  env -u TOKEN -u AWS_ACCESS_KEY_ID -u AWS_SECRET_ACCESS_KEY FANMILL_STATE="$STORY/state" fanmill "$@"
}

join_as_guest() {
  export FANMILL_STATE=$STORY/guest
  admin invite guest >"$STORY/ticket"
  admin trust guest  # The tasks work in the home.
  fanmill join "$STORY/ticket"
}

guest_owns_all() {
  [ "$(admin list --json | grep -o '"owner": *"[^"]*"' | cut -d'"' -f4 | sort -u)" = guest ] ||
    wrong "a batch has another owner"
}

# uses_door PID: checks that all connections of the process lead to the door.
uses_door() {
  local ports
  until ports=$(ss -Htnp state established | grep "pid=$1," | awk '{ sub(/.*:/, "", $4); print $4 }' | sort -u | grep .); do
    sleep 0.02
  done
  [ "$ports" = 7000 ] || wrong "the command uses the ports $ports"
}

# The ventilator deletes its file shortly after the end of the batch.
await_no_secret() {
  echo "+ await_no_secret" >&2
  while grep -rqs story-token- "$STORY"; do sleep 0.1; done
}

# make_bucket RCLONE: creates a store that accepts only the user's key.
make_bucket() {
  mkdir -p "$STORY/store/lab"
  echo 'story-key story-password' >"$STORY/store/keys"
  export FANMILL_RCLONE=$1 AWS_ENDPOINT_URL=file://$STORY/store
  export AWS_ACCESS_KEY_ID=story-key AWS_SECRET_ACCESS_KEY=story-password
  (umask 077 && env | grep ^AWS_ >"$STORY/store.env")
}

bucket() { "$FANMILL_RCLONE" "$1" "$STORY/store/lab" "${@:2}"; }

# This leaves out staged objects, because a late upload may stay.
list_objects() {
  python3 -BIS - "${FANMILL_RCLONE%/*}" "$STORY/store/lab" <<'END'
import hashlib, sys
sys.path.append(sys.argv[1])
import fake_rclone
bucket = fake_rclone.Bucket(sys.argv[2])
for key in bucket.keys():
    if "/.fanmill/" not in key:
        print(key, hashlib.md5(bucket.get(key)).hexdigest())
END
}
has_objects() { diff - <(list_objects) >&2 || wrong "the objects differ"; }

await_starts() { echo "+ await_starts" >&2; until [ "$(wc -l <"$STORY/starts")" -ge "$1" ]; do sleep 0.02; done; }
has_started() { [ "$(grep -c "^$1 " "$STORY/starts")" = "$2" ] || wrong "the task $1 has not started $2 times"; }
each_started_once() { ! cut -d' ' -f1 "$STORY/starts" | sort | uniq -d | grep . || wrong "tasks have started twice"; }
each_gpu_has_at_most() { [ "$(grep -c ' 0$' "$STORY/starts")" -le "$1" ] && [ "$(grep -vc ' 0$' "$STORY/starts")" -le "$1" ]; }

list_servers() { find /proc/[0-9]*/exe -printf '%p %l\n' 2>/dev/null | grep -E '/fanmill-(controller|ventilator|sink|relay)$'; }

# restart_servers OPTIONS...: checks that fanmill restart replaces each server.
restart_servers() {
  local old
  old=$(list_servers)
  admin restart "$@"
  ! list_servers | grep -Fx "$old" || wrong "a server has stayed"
}

worker_tickets() { grep -c '^fleet-.* worker .* valid ' "$STORY/state/people"; }
