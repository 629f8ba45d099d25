#!/bin/bash
# The start of each story. It runs the fanmill of PATH in new namespaces, so no process and no mount outlives it.
if [ -z "${STORY:-}" ]; then
  STORY=$(mktemp -d) || exit
  trap 'rm -rf "$STORY"' EXIT
  [ "$(id -u)" = 0 ] || as_root=--map-root-user
  # Without these two rights, root has to respect the modes of files as any owner does.
  env -i STORY="$STORY" PATH="$PATH" unshare ${as_root:+"$as_root"} --mount-proc --pid --fork --kill-child \
    setpriv --bounding-set=-dac_override,-dac_read_search timeout --verbose "${PATIENCE:-180}" bash "$0" </dev/null
  exit
fi
set -e
umask 022
export HOME=$STORY/home TMPDIR=$STORY/tmp FANMILL_STATE=$STORY/state FANMILL_CACHE=$STORY/cache
mkdir -p "$HOME/work" "$TMPDIR" "$STORY/far"
mkdir -m 700 "$FANMILL_STATE" "$FANMILL_STATE/sink"
touch "$STORY/stdout"
cd "$HOME/work"

# This ssh leads to a host that cannot see the user's home.
cat >"$STORY/login" <<'END'
#!/bin/sh
export HOME=$STORY/far FANMILL_CACHE=$STORY/far/cache TMPDIR=$STORY/far SSH_CLIENT='127.0.0.1 40000 22'
cd && exec unshare --mount --uts sh -c 'mount -t tmpfs none "$STORY/home" && hostname far && exec sh -c "$0"' "$2"
END
chmod +x "$STORY/login"

wrong() {
  echo "WRONG in line ${BASH_LINENO[-2]}: $*" >&2
  exit 1
}
trap 'wrong "a command failed"' ERR

# exits CODES COMMAND...: runs the command, collects its stdout, and checks its exit code.
exits() {
  local code=0
  echo "+ ${*:2}" >&2
  "${@:2}" >>"$STORY/stdout" || code=$?
  [[ ,$1, = *,$code,* ]] || wrong "exit code $code instead of $1"
}

# refuses TEXT COMMAND...: checks that the command fails, prints no result, and names the text.
refuses() {
  echo "+ ${*:2}" >&2
  ! "${@:2}" >>"$STORY/stdout" 2>"$STORY/stderr" || wrong "no refusal"
  grep -F "$1" "$STORY/stderr" >&2 || wrong "the refusal does not name $1: $(cat "$STORY/stderr")"
  printed cat </dev/null
}

# start COMMAND...: runs the command in the background, and collects its stdout.
start() {
  echo "+ $* &" >&2
  "$@" >>"$STORY/stdout" <&0 &
}

new_output() { tail -c "+$((${seen:-0} + 1))" "$STORY/stdout"; }
skip_output() { seen=$(wc -c <"$STORY/stdout"); }

# printed FILTER...: compares the new part of the collected stdout with stdin.
printed() {
  "$@" | diff - <(new_output | "$@") >&2 || wrong "the output differs"
  skip_output
}

list_files() { find . -mindepth 1 -printf '%p %y%m%l\n' && find . -type f -exec md5sum {} +; }
has_files() { diff - <(list_files | sort) >&2 || wrong "the files differ"; }

hold() { rm -f "$STORY/reached" && touch "$STORY/hold-$1"; }
await_held() { echo "+ await_held" >&2; until [ -s "$STORY/reached" ]; do sleep 0.02; done; }
release() { rm -f "$STORY"/hold-*; }
kill_worker() { kill -9 "$(tail -n 1 "$STORY/reached")"; }

kill_server() {
  local process
  for process in /proc/[0-9]*; do
    [[ $(readlink "$process/exe") = */fanmill-$1 ]] && kill -9 "${process#/proc/}" && return
  done
  wrong "no $1 is running"
}

await_no_task() { while grep -qsx job.sh /proc/[0-9]*/comm; do sleep 0.02; done; }
last_batch() { fanmill status last | awk '$1 ~ /^[0-9]+$/ { print $1; exit }'; }
