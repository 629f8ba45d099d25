#!/bin/bash
# Tests --container, and the end of containers, with a stand-in for podman.
#   mock_test.sh FOLDER_OF_PROGRAMS
# shellcheck disable=SC2016
here=$(cd "$(dirname "$0")" && pwd)
programs=$(realpath "$1")
MOCK=$(mktemp -d) && cd "$MOCK" || exit 1
export MOCK MOCK_OWNER=$$ PATH=$here/mock:$programs:$PATH
# shellcheck source=tests/containers/cases.sh
. "$here/cases.sh"
trap 'fanmill down --now &>/dev/null; kill "$(cat pause)"; rm -rf "$MOCK"' EXIT

OWN=image FANMILL_WORKER_IMAGE=pod start_cluster 1
check_exec small:1
check_exec pod
check "podman stores no secret" exits 1 '^0' grep -ch hush variables arguments
fanmill exec --container pod --mount /etc --mount /etc/ false
check "retry keeps the mounts for another image" exits 1 . fanmill retry --wait --container small:1 last
check "podman gets each mount once" prints dst=/etc grep -o dst=/etc arguments
check "retry replaces the mounts" exits 1 . fanmill retry --wait --mount /usr last
check "status prints them" prints 'mount:     /usr' grep -o 'mount:.*' <(fanmill status last)
for words in 'exec --cwd /absent true' 'submit --wait --cwd /absent true ::: 1'; do
  # shellcheck disable=SC2086
  check "a pod lacks the directory of ${words%% *}" shows 'a pod lacks the directory.*use --scratch' fanmill $words
done
check "a mount needs an image" exits 2 'requires --container' fanmill submit --mount /etc true ::: 1
for path in / absent /a:/b $'/a\nb'; do
  check "the mount ${path@Q} is refused" exits 2 "--mount '" fanmill submit --container pod --mount "$path" true ::: 1
done
check "a script's container ends at a cancel" ends_at_cancel ./script
timeout=300ms
for end in at_cancel at_timeout at_memory_limit with_run; do
  check "a container ends $end" "ends_$end" --container small:1 sh task
done
check "a tool's container ends at down --now" ends_at_down --container small:1 --tool sh task
check "the pause process outlives its task and its worker" shows '^[SR]' ps -o stat= "$(cat pause)"

check_tasks small:1
# The mock mounts nothing, so the task has to find its home in the cache.
writes_home=(env "HOME=$PWD/home" fanmill run -j1 --container small:1 --shell 'echo x >"$(find cache -path "*/homes/1")"/{}' :::)
check "the files of the home are kept" shows 'kept for a week' "${writes_home[@]}" .cache model
check "but no hidden one" prints model find cache/kept -path '*/container-home/*' -printf '%f\n'
check "a limit that hides containers" shows 'ulimit -Hx' bash -c 'ulimit -x 9 && fanmill run --container small:1 true ::: 1'
check "the image is pulled once" prints small:1 cat pulls
check "a missing image" exits '[1-9]+' 'container other: podman cannot pull' fanmill run --container other true ::: 1
check "a missing runtime" exits '[1-9]+' 'neither podman nor' env PATH="$programs" fanmill run --container small:1 true ::: 1
check "a short name" shows 'give its full name' fanmill run --container lab/other:1.2 true ::: 1
check "a full name" shows 'check its name' fanmill run --container localhost:1/other true ::: 1
check "a pod of another image" shows container=IMAGE env PATH="$programs" FANMILL_WORKER_IMAGE=pod fanmill run --container other true ::: 1
mkdir broken && ln -s /bin/false broken/podman && ln -s /bin/false broken/apptainer
check "Apptainer follows a broken podman" shows 'Apptainer cannot pull' env PATH="$PWD/broken:$PATH" fanmill run --container other true ::: 1
check "a pod of that image needs no runtime" prints 1 env FANMILL_WORKER_IMAGE=other fanmill run --container other echo ::: 1

for file in ./tools.def tools.tar text.sif; do
  echo 'Bootstrap: scratch' >$file
  check "$file is refused" exits 2 'not a SIF file' fanmill run --container $file true ::: 1
done
printf %32sSIF_MAGIC '' >t.simg
check "a SIF file may have any name" prints 1 env FANMILL_WORKER_IMAGE="$PWD/t.simg" fanmill run --container t.simg echo ::: 1

ln -s /bin/true nvidia-smi
check "a task gets its GPU" prints 3 env PATH="$PATH:$PWD" fanmill run --offer gpu=3 --need gpu --env A=secret --container small:1 \
  printenv ::: CUDA_VISIBLE_DEVICES
check "podman gets the devices" grep -q nvidia.com/gpu arguments
check "no variable is on a command line" exits 1 '^0$' grep -c secret arguments

cat >site <<'END'
#!/bin/sh
case $1 in
  prepare) exit 3 ;;
  unpack) mkdir "$3" && echo "$2" >"$3/name" ;;
  run) cd "$2" && shift 2 && exec "$@" ;;
esac
END
chmod +x site
check "a site's own command" prints lab:7 env FANMILL_CONTAINER_COMMAND="$PWD/site" fanmill run --container lab:7 cat ::: name
exit $failed
