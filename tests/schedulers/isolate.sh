# shellcheck shell=bash
# The starters of the real schedulers source this file. It exits with 77 (skipped) where namespaces are not allowed.
set -euo pipefail
# shellcheck disable=SC2034  # the starters use it
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
umask 022

skip() {
  echo "skipped: $*"
  exit 77
}

# require PROGRAM...: skips the test if a program is missing.
require() {
  local program
  for program; do command -v "$program" >/dev/null || skip "there is no $program"; done
}

[ "$(id -u)" = 0 ] || skip "only root can make namespaces"
require unshare setpriv ip
unshare -nmpuif --mount-proc true 2>/dev/null || skip "namespaces cannot be made here"

# debs DIR PACKAGE...: unpacks the packages without installing them, so that no daemon starts.
debs() (
  require apt-get
  mkdir -p "$1.new"
  cd "$1.new"
  apt-get download -qq "${@:2}"
  for deb in *.deb; do
    dpkg -x "$deb" .
    rm "$deb"
  done
  mv "$1.new" "$1"
)

# fetch DIR PACKAGE PROGRAM: installs a package of conda-forge into DIR/PACKAGE, unless the program is there.
fetch() {
  [ ! -x "$1/$2/bin/$3" ] || return 0
  require micromamba
  rm -rf "${1:?}/$2"
  micromamba create -qy -p "$1/$2" -c conda-forge "$2"
}

# within SECONDS CONDITION...: waits until the condition holds, or prints the logs of the daemons and fails.
within() {
  local end=$((SECONDS + $1))
  until "${@:2}" >/dev/null 2>&1; do
    if [ $SECONDS -ge $end ]; then
      echo "timed out: ${*:2}" >&2
      tail -n 8 "$W"/*.log >&2
      return 1
    fi
    sleep 0.3
  done
}

# as_user COMMAND...: runs the command as the ordinary user alice.
as_user() { HOME=$W/home USER=alice LOGNAME=alice setpriv --reuid 4242 --regid 4242 --clear-groups "$@"; }

# A starter may replace this function. It runs outside the namespaces, after their end.
tidy() { :; }

# isolate "$@": runs the starter again as the host "head" (10.99.0.1), in namespaces without a route to the outside.
# Changes to /etc, /usr and /var go to the folder $W. That folder and all processes end with the starter.
isolate() {
  if [ -z "${ISOLATED_FOLDER:-}" ]; then
    W=$(mktemp -d -p /tmp)
    chmod 755 "$W"
    ISOLATED_FOLDER=$W unshare -nmpuif --mount-proc --kill-child bash "$0" "$@" <&0 &
    inner=$!
    trap end_isolation EXIT
    wait $inner
    exit
  fi
  export W=$ISOLATED_FOLDER
  unset ISOLATED_FOLDER TMPDIR {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY "${!XDG_@}" FANMILL_{CONTROLLER,KEY,STATE}
  local top
  for top in etc usr var; do
    mkdir -p "$W/over/$top" "$W/over/$top.work"
    mount -t overlay overlay -o "lowerdir=/$top,upperdir=$W/over/$top,workdir=$W/over/$top.work" "/$top" ||
      skip "overlays cannot be mounted here"
  done
  mount -t tmpfs -o mode=755 none /run
  mount -t tmpfs none /dev/shm
  hostname head
  ip link add eth0 type veth peer name eth1
  ip addr add 10.99.0.1/24 dev eth0
  printf 'link set %s up\n' lo eth0 eth1 | ip -batch -
  rm -f /etc/hosts /etc/resolv.conf
  printf '127.0.0.1 localhost\n10.99.0.1 head\n' >/etc/hosts
  : >/etc/resolv.conf
  echo "alice:x:4242:4242::$W/home:/bin/sh" >>/etc/passwd
  echo alice:x:4242: >>/etc/group
  install -d -o 4242 -g 4242 "$W/home"
  cd "$W/home"
  export HOME=$W PATH=/usr/sbin:/usr/bin:/sbin:/bin
}

# The only child of unshare is the first process of the namespaces. It ends after all others, and unshare after it.
end_isolation() {
  if [ -n "$(jobs -r)" ]; then
    pkill -KILL -P "$inner" || kill -KILL "$inner"
    wait "$inner" || :
  fi
  tidy
  rm -rf "$W"
}
