#!/bin/bash
# Creates a conda environment with PyTorch and two hosts with a real sshd, and runs training_cases.sh as an ordinary user.
# Exits with 77 (skipped) without root, namespaces or micromamba.
#   training.sh BUILD_DIR
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "$0")/../schedulers/isolate.sh"

# start_host NAME ADDRESS: the host has its own /tmp, which hides the user's home, the environment and Fanmill.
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

start_hosts() {
  mkdir /run/sshd
  ssh-keygen -q -t ed25519 -N '' -f /run/host_key
  as_user ssh-keygen -q -t ed25519 -N '' -f "$W/home/.ssh/id_ed25519"
  cp "$W/home/.ssh/id_ed25519.pub" /run/user_key
  printf '%s\n' 'HostKey /run/host_key' 'AuthorizedKeysFile /run/user_key' 'PidFile none' >/run/sshd_config
  ip link add name switch up type bridge
  ip link set eth1 master switch
  start_host h1 10.99.0.11
  start_host h2 10.99.0.12
}

if [ -n "${ISOLATED_FOLDER:-}" ]; then
  isolate
  start_hosts
  as_user "$@"
  exit
fi
[ $# = 1 ] || { sed -n '2,4s/^# //p' "$0" >&2 && exit 2; }
require micromamba ssh /usr/sbin/sshd

# The ordinary user may have no access to the clone.
copy=$(mktemp -d -p /tmp)
trap 'rm -rf "$copy"' EXIT
chmod 755 "$copy"
cp -r "$here" "$here/../software" "$copy"
micromamba create -qy -p "$copy/conda" -c conda-forge --override-channels --no-pyc python=3.14 nomkl pytorch-cpu numpy \
  pyzmq protobuf cloudpickle pip setuptools
site=$copy/conda/lib/python3.14/site-packages
cp "$1"/bin/fanmill{,-controller,-ventilator,-sink,-worker,-relay} "$copy/conda/bin"
cp -rL "$1/python/fanmill" "$site"
# The files are hard links into the cache of micromamba, so they keep their owner.
find "$copy" -type d -exec chown 4242 {} +

(isolate env PATH="$copy/conda/bin:/usr/bin:/bin" CONDA_PREFIX="$copy/conda" \
  timeout 2400 "$copy/software/training_cases.sh") </dev/null
