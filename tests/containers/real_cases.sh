#!/bin/bash
# real_cases.sh FOLDER_OF_PROGRAMS: tests podman and Apptainer within runtimes.sh.
# shellcheck disable=SC2016,SC2317
here=$(cd "$(dirname "$0")" && pwd)
: "${W:?run real.sh instead}"
PATH=$1:$PATH
mkdir cases && cd cases || exit 1
# shellcheck source=tests/containers/cases.sh
. "$here/cases.sh"
trap 'fanmill down --now &>/dev/null' EXIT

# ends_with_worker -n|-o OPTION...: kills the newest or the oldest process of the only worker in these namespaces.
ends_with_worker() {
  start_batch "${@:2}" && kill -KILL "$(pgrep "$1" -x fanmill-worker)" && soon is_clean && exits 0 . fanmill cancel "$batch"
}

check_ends() {
  local end which
  start_cluster 1
  for end in at_cancel at_timeout at_memory_limit with_run at_down; do check "$* ends $end" "ends_$end" "$@"; done
  start_cluster 0
  fanmill cancel "$batch" &>/dev/null
  for which in -n -o; do
    start_cluster 1
    check "$* ends with its worker ($which)" ends_with_worker $which "$@"
  done
}

# stops_with TEXT OPTION...: a cancelled task writes the text to the file "stopped".
stops_with() {
  rm -f stopped
  batch=$(fanmill submit --grace 30s "${@:2}" ::: "$nap" 2>/dev/null) && soon is_running && exits 0 'have stopped' fanmill cancel "$batch" &&
    prints "$1" cat stopped
}

odd=~/'a b,c:d"e*'
mkdir ~/ref "$odd" && echo shared | tee ~/ref/x ~/single >"$odd/x" && ln -s ../hop ref && ln -s ref ~/hop
start_cluster 1
for image in small:1 "$W/small.sif"; do
  run=(fanmill run -k --container "$image")
  check_exec "$image"
  check "$image: each process gets SIGTERM" stops_with term --container "$image" \
    --shell 'trap "echo term >>stopped" TERM; sleep {}; :'
  check "$image: a timeout shows no error of the runtime" exits 1 '^0$' grep -c level= <("${run[@]}" --timeout 2s sleep ::: $nap $nap 2>&1)
  shared=("$W/home/out" /var/tmp/out /dev/shm/out)
  check "$image: writes to temporary folders" "${run[@]}" --cwd /tmp touch "${shared[@]:1}" ::: "${shared[0]}"
  check "$image: they reach the host" rm "${shared[@]}"
  check "$image: other writes fail" prints "$HOME" "${run[@]}" --shell 'for f in / {}; do touch $f/lost 2>&- && echo $f; done; echo ~' ::: /open
  check "$image: mounts" prints $'shared\nshared\nshared\nshared' "${run[@]}" --mount ref --mount "$odd" --mount ../single --mount . \
    --mount /tmp --shell 'cat ref/x ~/ref/x ~/single {} && touch ref/new' ::: "$odd/x"
  check "$image: a link leads to advice" exits 1 'through a link.*--mount.*--send' "${run[@]}" cat ::: ref/x
  check "$image: --send follows it" prints shared "${run[@]}" --send {} cat ::: ref/x
  check "$image: a write reaches the mount" rm ~/ref/new
  check "$image: each task has an empty home" prints $'cases\nref\ncases\nref' "${run[@]}" -j1 --mount ~/ref \
    --shell 'ls -A ~ && mkdir -p ~/.own/{} && chmod 500 ~/.own' ::: 1 2
  check "$image: the real home is unchanged" test ! -e ~/.own -a -s ~/ref/x -a -s ~/single
  check "$image: the real home as a mount" prints shared fanmill exec --container "$image" --mount ~ sh -c 'cat ~/single'
  check "$image: the entry point" shows 'entry point.*/bin/false' "${run[@]}" absent ::: 1
done
check "no home is left" soon prints '' find cache -name homes
check "a folder of root" shows 'does not run as root, and has no access to /root' fanmill run --container closed:1 tool ::: 1
check "a path into it" shows 'not as root' fanmill run --container closed:1 /root/bin/tool ::: 1
cp -r "$W/small" homely && mkdir "homely$HOME" && echo kept >"homely$HOME/.toolrc"
check "the image's own home stays" prints kept fanmill run --cwd / --container ./homely --shell 'cat ~/{}' ::: .toolrc
mkdir older && printf '#!/bin/sh\nPATH=%q exec apptainer "$@"\n' "$PATH" >older/singularity && chmod +x older/singularity
check "singularity" prints first env PATH="$1:$PWD/older:/usr/bin" fanmill run --container "$W/small.sif" cat ::: /edition
start_batch --container small:1 sh task && kill -KILL "$(pgrep -nx conmon)"
check "a task fails without conmon" exits 1 'conmon was killed' fanmill wait "$batch"
check "its container ends" is_clean
check "Apptainer names a failed pull" shows 'cannot pull the image; check its name' fanmill run --container oras://localhost:1/absent:1 true ::: 1
fanmill down --now &>/dev/null

# The first task starts a new pause process, which the user's own container then shares.
podman system migrate
start_cluster 1
start_batch ./script
pause=$(pgrep -fx 'catatonit -P')
podman run -d --name own --entrypoint= small:1 sleep 1000 >/dev/null
{ fanmill cancel "$batch" && fanmill down --now; } &>/dev/null
check "the pause process stays" kill -0 "$pause"
check "another container stays usable" prints first podman exec own cat /edition
podman rm -f -t 0 own >/dev/null

for image in small:1 "$W/small.sif"; do
  check_tasks "$image"
  check_ends --container "$image" sh task
  check_ends --container "$image" --tool sh task
done
check_ends podman run --rm --entrypoint= -v "$PWD:/here" -w /here small:1 sh task
check_ends --shell "$(tail -n 1 script) {}; true"
check_ends --tool ./script

for ms in $(seq 20 30 600); do fanmill run --timeout "${ms}ms" --grace 3s --container small:1 sleep ::: $nap $nap &>/dev/null; done
check "a stop during the start leaves nothing" is_clean

check "podman pulls" prints first fanmill run --container "oci-archive:$W/small.tar" cat ::: /edition
check "Apptainer follows a broken podman" prints first env STORAGE_DRIVER=absent fanmill run --container "oci-archive:$W/small.tar" cat ::: /edition
check "a short name" shows 'give its full name' fanmill run --container lab/absent cat ::: /edition
check "a name without an image" shows 'podman cannot pull' fanmill run --container localhost/absent cat ::: /edition
check "a missing folder" shows 'lacks the image' fanmill run --container /absent cat ::: /edition
head -c 1000 "$W/small.sif" >bad.sif
check "a damaged image" shows 'cannot unpack' fanmill run --container bad.sif cat ::: /edition

cp "$W/small.sif" tools.sif
fanmill down &>/dev/null
start_cluster 0
batch=$(fanmill submit --container tools.sif cat /edition ::: late 2>/dev/null)
rm tools.sif
start_cluster 1
check "a SIF file travels" exits 1 . fanmill wait "$batch"
touch late
check "retry keeps the image" exits 0 '^first' fanmill retry --wait --allow-stale "$batch"
cp "$W/small.sif" tools.sif
check "exec" exits 0 '^first' fanmill exec --container tools.sif cat /edition
check "exec keeps the image's PATH" exits 0 '^/usr/local/sbin' fanmill exec --container small:1 sh -c 'echo $PATH'
fanmill run --container tools.sif cat /edition ::: later &>/dev/null
touch later
check "continue keeps the image" exits 0 '^first' fanmill continue --failed

printf '%s\n' '[[stage]]' 'name = "a"' 'container = "tools.sif"' 'run = "cat /edition late >out"' 'send = "late"' 'return = "out"' >pipeline.toml
check "a stage runs" exits 0 '1 task run' fanmill pipeline run
check "a stage is reused" exits 0 '1 reused' fanmill pipeline submit --wait
cp -r "$W/small" edited && echo second >edited/edition && apptainer -s build --force tools.sif edited >/dev/null
check "an edited image repeats the stage" exits 0 '1 task run' fanmill pipeline submit --wait
check "the stage has used it" prints second cat out
printf '%s\n' '[[stage]]' 'name = "b"' 'container = "tools.sif"' 'mount = "../ref"' 'run = "cat ~/ref/x >b"' 'return = "b"' >>pipeline.toml
check "a stage has its own mounts" exits 0 '1 task run' fanmill pipeline submit --wait
check "a local run uses it" prints second fanmill run --container tools.sif cat ::: /edition

cat >tidy.py <<'END'
import os, signal, sys, time
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
try:
    os.spawnlp(os.P_WAIT, "sleep", "sleep", sys.argv[1])
finally:
    time.sleep(1)
    os.system("echo tidy >stopped")
END
for image in python:1 "$W/python"; do
  check "$image: no second SIGTERM aborts a cleanup" stops_with tidy --container "$image" python3 tidy.py
  check "$image: the Executor" prints "['first', 'shared']" python3 -W ignore -c 'import fanmill, sys
with fanmill.Executor(cluster=fanmill.connect(), container=sys.argv[1], mount="~/ref") as pool:
    print(list(pool.map(lambda path: open(path).read().strip(), ["/edition", sys.argv[2]])))' "$image" ~/ref/x
done

fanmill down --now &>/dev/null
apptainer -s build --fix-perms --sandbox unpacked "oci-archive:$W/small.tar" >/dev/null
PATH=$1:/usr/sbin:/usr/bin:$W/singularity/bin
start_cluster 1
check "SingularityCE runs a SIF file" prints first fanmill run --container "$W/small.sif" cat ::: /edition
check_tasks "$PWD/unpacked"
check "SingularityCE sends no second SIGTERM" stops_with tidy --container "$W/python" python3 tidy.py
check "no container is left" soon is_clean
exit $failed
