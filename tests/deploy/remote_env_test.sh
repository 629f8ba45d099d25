#!/bin/bash
# The file of --remote-env reaches hosts and jobs, and no other place. Scripts stand in for ssh and the scheduler.
#   remote_env_test.sh BUILD_DIR
# shellcheck disable=SC2317,SC2016  # `check` calls the functions, and tasks expand the variables
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/schedulers/checks.sh
. "$here/../schedulers/checks.sh"
work=$(realpath "$(mktemp -d)")
own=127.$((64 + ($$ >> 16 & 63))).$(($$ >> 8 & 255)).$(($$ & 255)) # No other process uses this address.
PATH=$(cd "$1/bin" && pwd):$PATH
export HOME=$work/home FANMILL_STATE=$work/state MOCK_HOMES=$work/homes MOCK_CLIENT=$own
unset FANMILL_CONTROLLER FANMILL_KEY XDG_CACHE_HOME
cd "$work"
mkdir home homes queue
trap 'fanmill down --now >/dev/null 2>&1 || :; cd /; rm -rf "$work"' EXIT

file="$work/it's \$(a) file" secret=hush$RANDOM$RANDOM
save() { printf 'export AWS_SECRET_ACCESS_KEY=%s\r\n' "$secret-$1" >"$file"; }
folder_on() { echo homes/"$1"/.cache/fanmill/*/"$1"; }
# has VERSION FOLDER: a worker whose key is in the folder finds that version.
has() { grep -q "$secret-$1" "$(cat "$2/remote-env.path")"; }
lacks_secret() { exits 1 '^$' grep -Rl "$secret" "$@"; }
up() { fanmill up --address "$own" --durability os --ssh "$here/ssh-mock.sh" "$@"; }

echo "$secret" >wrong
mkfifo pipe
save 1
for bad in wrong missing pipe . - /dev/stdin "A=$secret"; do
  check "$bad is refused" exits 2 remote-env up --remote-env "$bad" <"$file"
  up --remote-env "$bad" <"$file" >>errors 2>&1 || :
done
check "no error has the secret" lacks_secret errors
rm wrong pipe

touch homes/off1.on
up --workers 1 n1 off1
worker=$(cat "$(folder_on n1)/worker")
fanmill up --remote-env "${file##*/}"
check "a running cluster gets the file" has 1 "$(folder_on n1)"
check "the copy is private" prints 600 stat -c %a "$(folder_on n1)/remote-env"
check "the state has the full path" prints "$file" cat state/remote-env.path
save 2
fanmill add --remote-env "$file" n2
for host in n1 n2; do check "add gives $host the new file" has 2 "$(folder_on $host)"; done
save 3
rm homes/off1.on
check "up reports a host that it cannot reach" exits 6 "did not get" fanmill up
touch homes/off1.on
check "the others get the file" has 3 "$(folder_on n1)"
check "their workers stay" prints "$worker" cat "$(folder_on n1)/worker"
rm "$(folder_on n1)"/remote-env*
kill -9 "${worker%% *}"
check "the supervisor brings it with a new worker" within 90 has 3 "$(folder_on n1)"
: >empty
fanmill up --remote-env empty
check "an empty file replaces the copy" prints "" cat "$(folder_on n2)/remote-env"
fanmill up --remote-env "$file"
rm "$file"
check "a lost file is a notice" exits 0 "no new copy" fanmill add n2
check "the copy stays" has 3 "$(folder_on n2)"
fanmill submit --wait sh -c 'env; cat /proc/$PPID/cmdline' ::: 1 >seen
check "tasks and the state lack the secret" lacks_secret seen state
fanmill down
check "down deletes the copies" lacks_secret .

save 4
fanmill up
check "the next cluster remembers the file" has 4 "$(folder_on n1)"
fanmill down
cp "$here/scheduler-mock.sh" site
up --fresh --scheduler ./site --time 1h -- "$work/queue"
check "--fresh forgets it" test ! -e state/remote-env.path
fanmill up --remote-env "$file"
check "jobs get its path" has 4 home/.cache/fanmill/scheduler-*
check "the script can renew its copies" grep -qx renew queue/calls
check "the shared folder has no copy" lacks_secret home queue
fanmill down

check "run --hosts brings it" exits 0 "$secret-4" \
  fanmill run --hosts n3 --ssh "$here/ssh-mock.sh" --remote-env "$file" sh -c 'cat ~/.cache/fanmill/*/n3/remote-env' ::: 1
check "its end deletes the copy" within 30 lacks_secret homes
exit $failed
