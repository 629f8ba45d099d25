# shellcheck shell=bash
# Builds users and machines, after `isolate`. Each machine has its own network, processes, host name, /home, /tmp and /var/tmp.
# $W/NAME.pid names its first process, and $W/disks/NAME is its /home.
# Exits with 77 (skipped) without root, namespaces or nftables.
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "${BASH_SOURCE[0]}")/../schedulers/isolate.sh"
require nft nsenter flock
unshare -n nft add table inet trial 2>/dev/null || skip "this kernel has no nftables"
last_uid=54320 last_address=1

# install_fanmill BUILD_DIR: fills a new /usr/local, because ordinary users may have no access to the clone.
install_fanmill() {
  mount -t tmpfs -o mode=755 none /usr/local
  install -D -t /usr/local/bin "$1"/bin/fanmill{,-controller,-ventilator,-sink,-worker,-relay}
  mkdir /usr/local/python
  cp -rL "$1/python/fanmill" /usr/local/python
  chmod -R a+rX /usr/local/python
  /usr/bin/python3 -m compileall -q /usr/local/python
}

# add_user NAME: each later machine gets a copy of $W/homes/NAME.
add_user() {
  sed -i "/^$1:/d" /etc/passwd /etc/shadow
  echo "$1:*:$((++last_uid)):$last_uid::/home/$1:/bin/sh" >>/etc/passwd
  install -d -m 700 -o $last_uid -g $last_uid "$W/homes/$1"
}

# add_ssh_users NAME...: these users can log in to each machine that runs sshd.
add_ssh_users() {
  local user
  for user; do
    add_user "$user"
    mkdir -m 700 "$W/homes/$user/.ssh"
    ssh-keygen -qt ed25519 -N '' -f "$W/homes/$user/.ssh/id_ed25519"
    chown -R "$user:" "$W/homes/$user"
  done
  mkdir /run/sshd
  ssh-keygen -qt ed25519 -N '' -f /run/hostkey
  echo "* $(cat /run/hostkey.pub)" >/etc/ssh/ssh_known_hosts
  printf '%s\n' 'HostKey /run/hostkey' 'AuthorizedKeysFile .ssh/id_ed25519.pub' 'PidFile none' \
    'KexAlgorithms curve25519-sha256' >/etc/ssh/sshd_config
}

# add_machine NAME [COMMANDS]: root runs the commands there.
add_machine() {
  [ -d "$W/disks" ] || { mkdir "$W/disks" && ip link add switch up type bridge; }
  echo "10.99.0.$((++last_address)) $1" >>/etc/hosts
  ip netns add "$1"
  ip link add "$1" up master switch type veth peer name eth0 netns "$1"
  printf '%s\n' "addr add 10.99.0.$last_address/24 dev eth0" 'link set eth0 up' 'link set lo up' | ip -n "$1" -batch -
  cp -a "$W/homes" "$W/disks/$1"
  boot_machine "$@"
}

# boot_machine NAME [COMMANDS]: starts the machine with a new boot id. A kill of its first process switches it off.
boot_machine() {
  rm -f "$W/$1.pid" "$W/$1.boot"
  cat /proc/sys/kernel/random/uuid >"$W/$1.boot"
  # Until /proc is mounted again, it shows the pid that the test sees. The waiting shell reaps orphans.
  nsenter --net="/run/netns/$1" unshare -mupf bash -ec "read -r pid _ </proc/self/stat; cd /
    mount -t proc none /proc; mount --bind $W/$1.boot /proc/sys/kernel/random/boot_id
    mount --bind $W/disks/$1 /home; mount -t tmpfs none /tmp; mount -t tmpfs none /var/tmp
    hostname $1; ${2:-:}; echo \$pid; sleep infinity & wait" >"$W/$1.pid" 2>"$W/$1.log" &
  disown
  within 60 test -s "$W/$1.pid"
}

# admit_only MACHINE CONDITION: the machine drops each new connection that does not meet this condition of nftables.
admit_only() {
  ip netns exec "$1" nft -f - <<END
table inet firewall {
  chain input {
    type filter hook input priority 0; policy drop;
    iif lo accept
    tcp flags & (syn | ack) != syn accept
    $2 accept
  }
}
END
}
