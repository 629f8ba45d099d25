#!/bin/bash
# Builds the machines of year_test.py, and runs COMMAND beside them as root. Each machine has its own network, processes,
# host name, /home, /tmp and /var/tmp. $W/NAME.pid names its first process, and $W/disks/NAME is its /home.
# Exits with 77 (skipped) without root, namespaces, sshd or nftables.
#   year_machines.sh BUILD_DIR COMMAND...
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "$0")/../schedulers/isolate.sh"
require ssh /usr/sbin/sshd nft nsenter flock
unshare -n nft add table inet trial 2>/dev/null || skip "this kernel has no nftables"
isolate "$@"

# Ordinary users may have no access to the clone.
mount -t tmpfs -o mode=755 none /usr/local
install -D -t /usr/local/bin "$1"/bin/fanmill{,-controller,-ventilator,-sink,-worker,-relay}
mkdir /usr/local/python
cp -rL "$1/python/fanmill" /usr/local/python
chmod -R a+rX /usr/local/python
/usr/bin/python3 -m compileall -q /usr/local/python

uid=54320
for user in ada ben cleo dan; do
  sed -i "/^$user:/d" /etc/passwd /etc/shadow
  echo "$user:*:$((++uid)):$uid::/home/$user:/bin/sh" >>/etc/passwd
  install -d -m 700 "$W/homes/$user"{,/.ssh}
  ssh-keygen -qt ed25519 -N '' -f "$W/homes/$user/.ssh/id_ed25519"
  chown -R "$uid:$uid" "$W/homes/$user"
done
mkdir /run/sshd "$W/disks"
ssh-keygen -qt ed25519 -N '' -f /run/hostkey
echo "* $(cat /run/hostkey.pub)" >/etc/ssh/ssh_known_hosts
printf '%s\n' 'HostKey /run/hostkey' 'AuthorizedKeysFile .ssh/id_ed25519.pub' 'PidFile none' >/etc/ssh/sshd_config

ip link add switch up type bridge
number=1
for machine in first second spare node1 node2 desk laptop; do
  echo "10.99.0.$((++number)) $machine" >>/etc/hosts
  ip netns add $machine
  ip link add $machine up master switch type veth peer name eth0 netns $machine
  printf '%s\n' "addr add 10.99.0.$number/24 dev eth0" 'link set eth0 up' 'link set lo up' | ip -n $machine -batch -
  cp -a "$W/homes" "$W/disks/$machine"
  case $machine in
    node*) setup='mount -t tmpfs none /usr/local; /usr/sbin/sshd' ;;
    desk) setup=/usr/sbin/sshd ;;
    *) setup=: ;;
  esac
  # Until /proc is mounted again, it shows the pid that the test sees. The waiting shell reaps orphans.
  ip netns exec $machine unshare -mupf bash -ec "read -r pid _ </proc/self/stat; cd /
    mount -t proc none /proc; mount --bind $W/disks/$machine /home; mount -t tmpfs none /tmp; mount -t tmpfs none /var/tmp
    hostname $machine; $setup; echo \$pid; sleep infinity & wait" >"$W/$machine.pid" 2>"$W/$machine.log" &
  disown
  within 60 test -s "$W/$machine.pid"
done

# The machines of the servers admit new connections on one port, and none from the laptop.
for machine in first second spare; do
  ip netns exec $machine nft -f - <<'END'
table inet firewall {
  chain input {
    type filter hook input priority 0; policy drop;
    iif lo accept
    tcp flags & (syn | ack) != syn accept
    ip saddr != laptop tcp dport 7000 accept
  }
}
END
done
"${@:2}"
