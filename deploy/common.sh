# shellcheck shell=sh disable=SC2154
# Sourced by local.sh and ssh.sh, which are thin callers of `fanmill up` and `fanmill down`. POSIX sh.
# Uses: me (the name in messages).

say() { echo "$me: $*" >&2; }
fail() {
  say "$@"
  exit 5
}

# The executables: beside a build, beside an installation, or on the PATH.
find_bin() {
  here=$(cd "$(dirname "$0")" && pwd)
  for bin in "$here/../build/bin" "$here/../../../bin" "$(dirname "$(command -v fanmill-controller || echo /)")"; do
    if [ -x "$bin/fanmill-controller" ]; then
      bin=$(cd "$bin" && pwd)
      return 0
    fi
  done
  fail "fanmill-controller not found in build/bin or on the PATH. Build Fanmill first: ./run --version"
}

# These scripts remember no options after `down`, and restart nothing. Uses: state.
new_cluster_options() {
  [ -e "$state/address" ] || [ -e "$state/cluster.key" ] || [ -s "$state/pids" ] || echo --fresh --no-restart
}

# As the daemons have it without --state; a test holds the two together.
default_state() {
  case ${XDG_STATE_HOME:-} in /*) base=$XDG_STATE_HOME ;; *) base=$HOME/.local/state ;; esac
  echo "${FANMILL_STATE:-$base/fanmill}"
}
