#!/bin/sh
# Runs tasks under podman or Apptainer (docs/reference/containers.md). A worker's FANMILL_CONTAINER_COMMAND names a program to use instead.
#   prepare IMAGE         prints the word that `run` receives as its IMAGE; the exit code 3 requests `unpack`
#   unpack IMAGE FOLDER   creates the folder, which `run` then receives
#   run IMAGE COMMAND...  runs the command in the current directory, and passes it $FANMILL_CONTAINER_SETUP
#   entrypoint IMAGE      prints the entry point of an image of podman; only this script gets that verb
verb=$1 image=$2
shift 2

has() { command -v "$1" >/dev/null; }
refuse() { printf '%s\n' "$1" >&2 && exit 1; }
lacks_runtime() {
  [ -z "${FANMILL_WORKER_IMAGE:-}" ] ||
    refuse "this worker runs in a pod of the image $FANMILL_WORKER_IMAGE; start the pods in your image with: fanmill up --scheduler kubernetes -- container=IMAGE ..."
  refuse "neither $1 is in the worker's PATH; install one, or set FANMILL_CONTAINER_COMMAND"
}
apptainer=apptainer
has apptainer || ! has singularity || apptainer=singularity
newline='
'

# podman kills all processes when the first one ends. This script therefore waits for the others of its group, as a worker does.
# Its arguments are the grace, in hundredths of a second, and the command.
# shellcheck disable=SC2016
await_group='exec 2>/dev/null
trap "set -- 0" TERM
trap : HUP INT QUIT USR1 USR2
(shift && exec "$@" 2>&3 3>&-)
code=$? start=
has_others() {
  for process in /proc/[0-9]*; do
    read -r stat <"$process/stat" || return 0
    set -- ${stat##*) }
    [ "$3" != $$ ] || [ "$process" = /proc/$$ ] || return 0
  done
  return 1
}
while [ "$1" != 0 ] && has_others; do
  read -r now _ </proc/uptime
  now=${now%.*}${now#*.}
  if [ $((now - ${start:=$now})) -ge "$1" ]; then
    echo "fanmill: this task left processes in the background, which were killed after --grace. Let the task wait for them" >&3
    break
  fi
  sleep 0.02
done
exit $code'

prepare_podman() {
  # A kill during the start of a container leaves its record.
  podman container prune --force --filter label=fanmill --filter until=10m >/dev/null 2>&1
  podman image inspect --format '{{.Id}}' "$1" 2>/dev/null && return
  locks=$(podman info --format '{{.Store.RunRoot}}') || {
    has $apptainer && exit 3
    refuse "podman does not work on this host; repair it, or install apptainer"
  }
  case $1 in
    *[.:]*/* | localhost/*) cure="check its name" ;;
    *) cure="give its full name, which starts with the host of its registry" ;;
  esac
  {
    flock 9
    podman image inspect --format '{{.Id}}' "$1" 2>/dev/null || podman pull --quiet "$1" 9>&- ||
      refuse "podman cannot pull the image; $cure, or load it on this host"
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
  # The task's stderr is descriptor 3, because podman reports harmless errors during a stop.
  { errors=$(start_podman "$@" 3>&2 2>&1 >&4 4>&-); } 4>&1
  code=$?
  [ $code = 0 ] || [ -n "$stopped" ] || [ -z "$errors" ] || printf '%s\n' "$errors" >&2
  exit $code
}

start_podman() {
  trap stopped=1 TERM
  # podman stores the variables of a container in its files, so those of the task enter through descriptor 4.
  exec 4<<EOF
$FANMILL_CONTAINER_SETUP
EOF
  # shellcheck disable=SC2016,SC2089
  FANMILL_CONTAINER_SETUP='eval "$(while IFS= read -r line; do printf "%s\n" "$line"; done <&4)"; exec 4<&-'
  podman run --rm --init -i --name "fanmill-$id" --label fanmill --pull never --log-level fatal --log-driver "$log" --detach-keys '' \
    --entrypoint '' --no-healthcheck --user "$user" --network host --uts host --security-opt label=disable \
    --read-only --preserve-fds 2 --env FANMILL_CONTAINER_SETUP --workdir "$PWD" "$@"
  code=$?
  # --rm has no effect if a signal ends conmon, or podman itself, as it does during the start.
  if [ -n "$stopped" ] || [ $code -ge 125 ] && podman container exists "fanmill-$id"; then
    podman rm --force --time 0 "fanmill-$id" >/dev/null 2>&1
    [ -n "$stopped" ] || { echo "fanmill: podman lost control of the container; check whether podman or conmon was killed" >&2 && code=125; }
  fi
  return $code
}

run_apptainer() {
  if [ $apptainer = apptainer ] || singularity exec --help 2>&1 | grep -q -e --no-eval; then
    set -- --no-eval "$@"
  else
    # Before version 3.10, SingularityCE evaluates each variable, and loses escaped backslashes. It keeps octal codes.
    coded=$(printf %s "$FANMILL_CONTAINER_SETUP" | sed 's/\\/\\0134/g; s/\$/\\0044/g; s/`/\\0140/g; s/"/\\0042/g; s/'\''/\\0047/g')
    FANMILL_CONTAINER_SETUP="eval \"\\\$(printf %b '$coded')\""
  fi
  export APPTAINERENV_FANMILL_CONTAINER_SETUP="$FANMILL_CONTAINER_SETUP"
  export SINGULARITYENV_FANMILL_CONTAINER_SETUP="$FANMILL_CONTAINER_SETUP"
  exec $apptainer --silent exec --cleanenv --no-mount home,cwd ${gpu:+"--$gpu"} --pwd "$PWD" "$@"
}

# Returns true if the path, or a folder above it, is a line of $mounted.
is_mounted() {
  above=$1
  while [ -n "$above" ]; do
    case $mounted in *"$newline$above$newline"*) return ;; esac
    above=${above%/*}
  done
  return 1
}

# Sets $option, which mounts the first path at the second. Both runtimes read it as CSV.
describe_mount() {
  case $1$2 in *\"*) set -- "$(printf %s "$1" | sed 's/"/""/g')" "$(printf %s "$2" | sed 's/"/""/g')" ;; esac
  option="type=bind,\"src=$1\",\"dst=$2\""
}

# The next task of the slot empties the folder, because a killed task cannot.
make_home() {
  [ ! -e "$home" ] || rm -rf "$home" 2>/dev/null || { chmod -R u+rwx "$home" && rm -rf "$home"; }
  mkdir -p "$home" || refuse "fanmill: cannot create the task's home; check the free space in the cache"
}

# podman would create these mount points as another user, and Apptainer would create none.
make_mount_point() {
  case $1 in "${HOME%/}"/*) point=$home${1#"${HOME%/}"} ;; *) return ;; esac
  if [ -d "$1" ]; then mkdir -p "$point"; else mkdir -p "${point%/*}" && : >"$point"; fi
}

case $verb:$image in
  prepare:/*)
    [ -e "$image" ] || refuse "this host lacks the image; copy it here, or use a .sif file, which travels with the batch"
    # Apptainer would run the commands of a definition file.
    [ -d "$image" ] || [ "$(head -c 41 "$image" | tail -c 9)" = SIF_MAGIC ] || refuse "this is not a SIF file; create one with apptainer build"
    has $apptainer || lacks_runtime "apptainer nor singularity"
    # Apptainer cannot mount a SIF file without access to /dev/fuse.
    [ -d "$image" ] || $apptainer --silent exec --no-mount home,cwd "$image" /bin/sh -c : >/dev/null 2>&1 || exit 3
    printf '%s\n' "$image" ;;
  prepare:library://* | prepare:oras://*) exit 3 ;;
  prepare:*)
    has podman || has $apptainer || lacks_runtime "podman nor apptainer"
    has podman || exit 3
    prepare_podman "${image#docker://}" ;;
  unpack:*)
    case $image in /* | *:/*) ;; *) image=docker://$image ;; esac
    case $1 in *[,:]*) refuse "Apptainer cannot unpack into a path with a comma or a colon; choose another --cache" ;; esac
    export TMPDIR="${1%/*}" APPTAINER_TMPDIR="${1%/*}" APPTAINER_CACHEDIR="${1%/*}" SINGULARITY_TMPDIR="${1%/*}" SINGULARITY_CACHEDIR="${1%/*}"
    $apptainer --silent build --disable-cache --fix-perms --sandbox "$1" "$image" && exit
    [ -e "$image" ] || refuse "Apptainer cannot pull the image; check its name, or use a .sif file"
    refuse "Apptainer cannot unpack the image; check it, and the free space in the cache" ;;
  entrypoint:*) podman image inspect --format '{{range .Config.Entrypoint}}"{{.}}" {{end}}' "$image" ;;
  run:*)
    gpu=''
    if [ -n "${CUDA_VISIBLE_DEVICES:-}${ROCR_VISIBLE_DEVICES:-}" ]; then
      if has nvidia-smi; then gpu=nv; elif [ -e /dev/kfd ]; then gpu=rocm; fi
    fi
    # With -g, a second copy of podman's init passes signals to the whole process group.
    case $image in /*) ;; *) set -- /proc/1/exe -g -- /bin/sh -c "$await_group" container "${FANMILL_CONTAINER_GRACE:-0}" "$@" ;; esac
    set -- "$image" "$@"
    home=${FANMILL_CONTAINER_HOMES:+$FANMILL_CONTAINER_HOMES/$FANMILL_SLOT}
    case $HOME in /?*) [ -z "$home" ] || make_home ;; *) home='' ;; esac
    # Apptainer shares these by itself. The folder above the task's files also holds its TMPDIR.
    case $image in /*) temporary='' ;; *) temporary=/tmp$newline/var/tmp$newline/dev/shm ;; esac
    set -f
    IFS=$newline mounted=$newline
    for path in $temporary "${FANMILL_FILES%/*}" "$PWD" "$FANMILL_CONTAINER_TMPDIR" $FANMILL_CONTAINER_MOUNTS; do
      path=${path%/}
      if [ "${path#/}" = "$path" ] || [ ! -e "$path" ] || is_mounted "$path"; then continue; fi
      mounted=$mounted$path$newline
      [ -z "$home" ] || make_mount_point "$path"
      describe_mount "$path" "$path" && set -- --mount "$option" "$@"
    done
    mounted=$mounted/tmp$newline/var/tmp$newline/dev/shm$newline
    [ -z "$home" ] || is_mounted "${HOME%/}" || { describe_mount "$home" "${HOME%/}" && set -- --mount "$option" "$@"; }
    case $image in /*) run_apptainer "$@" ;; *) run_podman "$@" ;; esac ;;
esac
