#!/bin/bash
# The checks of laptop_ssh.sh. They run on the head, in the laptop's folder.
# shellcheck disable=SC2317,SC2029  # "check" calls the functions, and the laptop gets whole commands
set -euo pipefail
# shellcheck source=tests/objects/laptop_guide.sh
. "$(dirname "$0")/laptop_guide.sh"
pipeline=~/project/pipeline.toml state=~/.local/state/fanmill
trap '[ $? = 0 ] || { set +e; fanmill pipeline status "$pipeline"; fanmill logs --host node1; cat "$state"/pipelines/*/log; }' EXIT

on_laptop() { ssh laptop "set -e; cd laptop; $1"; }
lid() { echo "$1" >"$W/lid" && within 30 shows "state ${1^^}" ip link show laptop; }
with_secret() { grep -rlE 'hush[0-9]+-secret' "$@" | sed 's|.*/||' | xargs || :; }
workers() { cat /run/node?"$HOME"/.cache/fanmill/*/node?/worker; }

on_laptop "$(block sh 1)"
lid down
within 120 prints 1 runs_of held
kill -9 "$(fanmill pipeline status --json "$pipeline" | sed -En 's/.*"pid": *([0-9]+).*/\1/p')"
open_gate
check "the pipeline ends without the laptop and its first driver" within 120 is_merged
check "the running task was not repeated" prints 1 runs_of held
lid up
check "the laptop is back" within 30 on_laptop :
check "the laptop gets the result" on_laptop "$(block sh 2)"
on_laptop "$(block sh 1 | tail -n 2) --wait"
check "a second copy keeps the record" prints 1 runs_of held

before=$(workers)
change_secret
on_laptop "$(block sh 1 | head -n 2)"
check "a new key works" timeout 120 fanmill pipeline submit --wait --force count "$pipeline"
check "with the same workers" prints "$before" workers

rm gate/open
fanmill pipeline submit --force hold "$pipeline"
within 120 prints 2 runs_of held
check "only the nodes' copies have a secret" prints "remote-env remote-env" with_secret "$state" ~/project /run/node?/{tmp,var}
fanmill down --now
check "down deletes them" prints "" with_secret "$state" /run/node?/{tmp,var}
open_gate
on_laptop "ssh head fanmill up"
check "the next cluster resumes the pipeline" on_laptop "$(block sh 2)"
fanmill down

count=(--remote data=s3://lab/in --each 'data/*' --send {} -k grep -c .)
check "run --hosts needs only the file" prints "$(seq 3)" \
  env FANMILL_STATE="$HOME/other" fanmill run --hosts node1,node2 --remote-env store.env "${count[@]}"
check "it leaves no copy" within 30 prints "" with_secret /run/node?/{tmp,var}

for key in --new-key --no-key; do
  fanmill up --fresh $key --remote-env store.env
  for round in first changed; do
    [ $round = first ] || change_secret
    check "a worker here reads the $round file with $key" timeout 120 fanmill submit --wait \
      --remote out=s3://lab/here --return 'out/{}' touch 'out/{}' ::: $round$key
  done
  fanmill down
done
exit $failed
