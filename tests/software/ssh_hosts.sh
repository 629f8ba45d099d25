#!/bin/bash
# Runs the command as an ordinary user who can log in to the hosts h1 and h2, in a network without a way out.
# With --far, each host stands behind a link of its own, as tests/schedulers/far.sh describes.
#   ssh_hosts.sh [--far SLOW_LINK MBIT ROUND_TRIP_MS] COMMAND...
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "$0")/../schedulers/isolate.sh"
require ssh /usr/sbin/sshd
isolate "$@"

# start_host NAME ADDRESS: the host has its own /tmp, which hides the user's home and the caller's temporary files.
start_host() {
  echo "$2 $1" >>/etc/hosts
  ip netns add "$1"
  ip link add name "to-$1" type veth peer name eth0 netns "$1"
  ip link set "to-$1" master switch up
  printf '%s\n' "addr add $2/24 dev eth0" 'link set eth0 up' 'link set lo up' | ip -n "$1" -batch -
  install -d -m 1777 "$W/$1/tmp" "$W/$1/var-tmp"
  install -d -o alice "$W/$1$W/home"
  # shellcheck disable=SC2016  # the inner shell expands the variables
  ip netns exec "$1" unshare --uts sh -ec 'cd /; hostname "$0"
    mount -t tmpfs none /dev/shm; mount --bind "$W/$0/var-tmp" /var/tmp; mount --bind "$W/$0/tmp" /tmp
    exec /usr/sbin/sshd -De -f /run/sshd_config' "$1" >"$W/$1.log" 2>&1 &
  within 120 as_user ssh -o BatchMode=yes -o StrictHostKeyChecking=accept-new "$1" true
}

mkdir /run/sshd
ssh-keygen -q -t ed25519 -N '' -f /run/host_key
as_user ssh-keygen -q -t ed25519 -N '' -f "$W/home/.ssh/id_ed25519"
cp "$W/home/.ssh/id_ed25519.pub" /run/user_key
printf '%s\n' 'HostKey /run/host_key' 'AuthorizedKeysFile /run/user_key' 'PidFile none' \
  'KexAlgorithms curve25519-sha256' >/run/sshd_config
ip link add name switch up type bridge
ip link set eth1 master switch
start_host h1 10.99.0.11
start_host h2 10.99.0.12
if [ "$1" = --far ]; then
  # shellcheck source=tests/schedulers/far.sh
  . "$here/far.sh"
  for host in h1 h2; do move_far "$2" $host "$3" "$4"; done
  shift 4
fi
as_user "$@"
