#!/bin/sh
# Runs tasks under podman or Apptainer (docs/SOFTWARE.md). A worker's FANMILL_CONTAINER_COMMAND names a program to use instead.
#   prepare IMAGE         prints the word that `run` receives as its IMAGE; the exit code 3 requests `unpack`
#   unpack IMAGE FOLDER   creates the folder, which `run` then receives
#   run IMAGE COMMAND...  runs the command in the current directory, and passes it $FANMILL_CONTAINER_SETUP
verb=$1 image=$2
shift 2

has() { command -v "$1" >/dev/null; }
refuse() { printf '%s\n' "$1" >&2 && exit 1; }

prepare_podman() {
  # A kill during the start of a container leaves its record.
  podman container prune --force --filter label=fanmill --filter until=10m >/dev/null 2>&1
  podman image inspect --format '{{.Id}}' "$1" 2>/dev/null && return
  locks=$(podman info --format '{{.Store.RunRoot}}') || exit 1
  {
    flock 9
    podman image inspect --format '{{.Id}}' "$1" 2>/dev/null || podman pull --quiet "$1" 9>&- ||
      refuse "podman cannot pull the image; check its name, or load it on this host"
  } 9>"$locks/fanmill-$(printf %s "$1" | cksum | tr ' ' -).lock"
}

run_podman() {
  case $gpu in
    nv) set -- --device nvidia.com/gpu=all "$@" ;;
    rocm) set -- --device /dev/kfd --device /dev/dri "$@" ;;
  esac
  user=$(id -u):$(id -g)
  [ "${user%:*}" = 0 ] || set -- --userns keep-id --group-add keep-groups "$@"
  # The container gets the task's own pipes, but podman refuses that for a terminal.
  if [ -t 1 ] || [ -t 2 ]; then log=none; else log=passthrough; fi
  read -r id </proc/sys/kernel/random/uuid
  stopped=''
  trap stopped=1 TERM
  podman run --rm --init -i --name "fanmill-$id" --label fanmill --pull never --log-level fatal --log-driver $log --detach-keys '' \
    --entrypoint '' --no-healthcheck --user "$user" --network host --uts host --shm-size 1024g --security-opt label=disable \
    --env FANMILL_CONTAINER_SETUP --workdir "$PWD" "$@"
  code=$?
  # --rm has no effect if a signal ends podman itself, as it does during the start.
  if [ -n "$stopped" ] || [ $code -gt 128 ]; then podman rm --force --time 0 "fanmill-$id" >/dev/null 2>&1; fi
  exit $code
}

run_apptainer() {
  export APPTAINERENV_FANMILL_CONTAINER_SETUP="$FANMILL_CONTAINER_SETUP"
  exec apptainer --silent exec --cleanenv --no-eval --no-mount home,cwd ${gpu:+"--$gpu"} --pwd "$PWD" "$@"
}

case $verb:$image in
  prepare:/*)
    [ -e "$image" ] || refuse "this host lacks the image; copy it here, or use a .sif file, which travels with the batch"
    has apptainer || refuse "apptainer is not in the worker's PATH; install it, or set FANMILL_CONTAINER_COMMAND"
    # Apptainer cannot mount a SIF file without access to /dev/fuse.
    [ -d "$image" ] || apptainer --silent exec --no-mount home,cwd "$image" /bin/sh -c : >/dev/null 2>&1 || exit 3
    printf '%s\n' "$image" ;;
  prepare:library://* | prepare:oras://*) exit 3 ;;
  prepare:*)
    has podman || has apptainer ||
      refuse "neither podman nor apptainer is in the worker's PATH; install one, or set FANMILL_CONTAINER_COMMAND"
    has podman || exit 3
    prepare_podman "${image#docker://}" ;;
  unpack:*)
    case $image in /* | *:/*) ;; *) image=docker://$image ;; esac
    case $1 in *[,:]*) refuse "Apptainer cannot unpack into a path with a comma or a colon; choose another --cache" ;; esac
    APPTAINER_TMPDIR=${1%/*} apptainer --silent build --disable-cache --fix-perms --sandbox "$1" "$image" ||
      refuse "Apptainer cannot unpack the image; check it, and the free space in the cache" ;;
  run:*)
    gpu=''
    if [ -n "${CUDA_VISIBLE_DEVICES:-}${ROCR_VISIBLE_DEVICES:-}" ]; then
      if has nvidia-smi; then gpu=nv; elif [ -e /dev/kfd ]; then gpu=rocm; fi
    fi
    set -- "$image" "$@"
    # The folder above the task's files also holds its TMPDIR.
    files=${FANMILL_FILES:+${FANMILL_FILES%/*}} last=/
    for folder in "$files" "$PWD" "$FANMILL_CONTAINER_TMPDIR"; do
      folder=${folder%/}
      case $folder/ in "$last"/* | [!/]*) continue ;; esac
      [ -d "$folder" ] || continue
      last=$folder
      # Both runtimes read the option as CSV.
      case $folder in *\"*) folder=$(printf %s "$folder" | sed 's/"/""/g') ;; esac
      set -- --mount "type=bind,\"src=$folder\",\"dst=$folder\"" "$@"
    done
    case $image in /*) run_apptainer "$@" ;; *) run_podman "$@" ;; esac ;;
esac
