# shellcheck shell=bash disable=SC2016
# The cases that run with both the mock and the real runtimes, in an empty folder.
# shellcheck source=tests/schedulers/checks.sh
. "$(dirname "${BASH_SOURCE[0]}")/../schedulers/checks.sh"
unset FANMILL_CONTROLLER FANMILL_KEY
export FANMILL_STATE=$PWD/state FANMILL_CACHE=$PWD/cache
nap=900$$ # These seconds identify the tasks of this test.

# This script serves as a command and as a tool. It ignores SIGTERM.
cat >task <<END
trap '' TERM
[ -z "\$FANMILL_TOOL" ] || echo ready 1
[ ! -e greedy ] || dd if=/dev/zero bs=200M count=1 | sleep $nap
sleep $nap
END
cat >tool <<'END'
echo ready 1
while read -r _ id size; do printf 'ok %s %s\n%s' "$id" $((size + ${#OWN})) "$OWN$(dd bs=1 count="$size" 2>/dev/null)"; done
END
printf '#!/bin/sh\npodman run --rm -i --entrypoint= -e FANMILL_TOOL -v "$PWD:/here" -w /here small:1 sh task\n' >script
chmod +x script

soon() {
  local end=$((SECONDS + 60))
  until "$@"; do [ $SECONDS -lt $end ] && sleep 0.02 || return; done
}
is_running() { pgrep -fx "sleep $nap" >/dev/null; }
is_clean() { ! is_running && prints '' podman ps -aq >/dev/null; }
start_cluster() { fanmill up --listen 127.0.0.1:0 --no-restart --durability os --workers "$1" --slots 2 >up.log 2>&1 || cat up.log; }
start_batch() { batch=$(fanmill submit --grace 50ms "$@" ::: 1 2>/dev/null) && soon is_running; }

# Each of these functions takes the options and the command of a batch.
ends_at_cancel() { start_batch "$@" && exits 0 'have stopped' fanmill cancel "$batch" && is_clean; }
ends_at_timeout() { exits 1 timeout fanmill run --timeout "${timeout:-2s}" --grace 50ms "$@" ::: 1 && is_clean; }
ends_at_memory_limit() (
  touch greedy && trap 'rm greedy' EXIT
  exits 1 'more than --memory' fanmill run --timeout 60s --memory 120M "$@" ::: 1 && is_clean
)
ends_at_down() { start_batch "$@" && exits 0 . fanmill down --now && is_clean; }
ends_with_run() {
  (fanmill run "$@" ::: 1 &>/dev/null & echo $! >run.pid)
  soon is_running && kill -KILL "$(cat run.pid)" && soon is_clean
}

# check_exec IMAGE: needs a cluster.
check_exec() {
  local words=(--container "$1" sh -c 'echo $OWN $OTHER')
  check "$1: exec keeps the image's variables" prints 'image sent' env OWN=client OTHER=sent fanmill exec "${words[@]}"
  check "$1: --env replaces them" prints client env OWN=client fanmill exec --env OWN "${words[@]}"
  check "$1: a secret enters" prints 'image hush $a\ "b' env OTHER=$'hush $a\\\n"b' fanmill exec --secret OTHER "${words[@]}"
  OWN=client fanmill exec --container "$1" sh -c '[ $OWN = new ]'
  check "$1: so does --env of retry" prints '' fanmill retry --wait --env OWN=new last
}

# check_tasks IMAGE
check_tasks() {
  local run=(fanmill run -k --container "$1") odd=$'\'"$(id) `id` \\" \\\\$x \\,\n\xc3\xa4\xff' folder='a b,c:d"e'
  mkdir -p "$folder" && echo text >"$folder/in"
  check "$1: values and variables stay text" prints "$odd|$odd|image||1|/nowhere" env UNSENT=1 "${run[@]}" --env "A=$odd" \
    --env HOME=/nowhere --env PATH=/bin --shell 'printf %s {} "|$A|$OWN|$UNSENT|$FANMILL_TASK_ID|$HOME"' ::: "$odd"
  check "$1: the directory" prints text "${run[@]}" --cwd "$folder" cat ::: in
  check "$1: stdin" prints text "${run[@]}" --pipe cat <<<text
  check "$1: files and TMPDIR" env FANMILL_CACHE="$PWD/a cache" "${run[@]}" --send task --return copy \
    --shell 'cp "$FANMILL_FILES"/{} "$TMPDIR" && mv "$TMPDIR"/{} copy' ::: task
  check "$1: the returned file" cmp task copy
  rm -f copy
  check "$1: --env wins over defaults" prints "$PWD 7 core" "${run[@]}" --scratch --cpus 1 --env "TMPDIR=$PWD" --env OMP_NUM_THREADS=7 \
    --env PYTHONNOUSERSITE= --env OMPI_MCA_hwloc_base_binding_policy=core \
    --shell 'ls "$TMPDIR"/{} >/dev/null && echo $TMPDIR $OMP_NUM_THREADS $PYTHONNOUSERSITE $OMPI_MCA_hwloc_base_binding_policy' ::: task
  check "$1: --pin and a share" prints '1 0.5' "${run[@]}" --pin --offer seat=a --need seat=1/2 \
    --shell 'echo $(env -u OMP_NUM_THREADS nproc) $FANMILL_SHARE_SEAT # {}' ::: 1
  check "$1: a missing file leads to --mount" exits 1 'folders with --mount' "${run[@]}" cat ::: /absent
  check "$1: a missing mount" exits '[1-9]+' 'cannot mount /absent: No such' "${run[@]}" --mount /absent true ::: 1
  check "$1: the exit code" exits 1 'code 7' "${run[@]}" --shell 'exit {}' ::: 7
  check "$1: a background process may finish" prints $'early\nlate' "${run[@]}" --shell 'echo early; (sleep 0.2; echo {}) &' ::: late
  check "$1: but only within the grace" exits 0 'killed after --grace' "${run[@]}" --grace 50ms --shell 'sleep {} &' ::: $nap
  check "$1: a name that no shell accepts" exits 0 '^a\.b=1$' "${run[@]}" --env a.b=1 env ::: c=2
  check "$1: a tool" prints $'imagea\nimageb' "${run[@]}" --tool sh tool ::: a b
  check "$1: a missing program" exits '[1-9]+' 'absent: command not found; install it in the image' "${run[@]}" absent ::: 1
}
