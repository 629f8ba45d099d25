#!/bin/bash
# Runs the recipe for ssh of docs/LAPTOP.md with MinIO and real sshds. The nodes have only a static busybox, and no loader.
# The folder TOOLS keeps the downloads. Exits with 77 (skipped) without root, namespaces or micromamba.
#   laptop_ssh.sh BUILD_DIR TOOLS
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "$0")/../schedulers/isolate.sh"
[ $# = 2 ] || { sed -n '2,4s/^# //p' "$0" >&2 && exit 2; }
require rsync busybox ssh /usr/sbin/sshd
build=$(realpath "$1") tools=$(realpath -m "$2")
fetch "$tools" rclone rclone
fetch "$tools" minio-server minio
isolate "$@"

# The ordinary user may have no access to the clone.
install "$build"/bin/fanmill{,-controller,-ventilator,-sink,-worker} "$tools"/{rclone/bin/rclone,minio-server/bin/minio} /usr/local/bin
(cd "$here/../.." && cp --parents tests/schedulers/checks.sh tests/objects/laptop* docs/LAPTOP.md "$W")
chmod -R a+rX "$W"/{tests,docs}
as_user mkdir -m 700 .ssh laptop
as_user ssh-keygen -qt ed25519 -N '' -f .ssh/id_ed25519
ssh-keygen -qt ed25519 -N '' -f "$W/hostkey"
echo "* $(cat "$W/hostkey.pub")" >/etc/ssh/ssh_known_hosts
printf '%s\n' "HostKey $W/hostkey" 'AuthorizedKeysFile .ssh/id_ed25519.pub' 'StrictModes no' 'PidFile none' \
  'KexAlgorithms curve25519-sha256' 'SetEnv AWS_EC2_METADATA_DISABLED=true AWS_ENDPOINT_URL=http://10.99.0.1:9000' >/etc/ssh/sshd_config
mkdir /run/sshd
/usr/sbin/sshd

ip link add switch up type bridge
ip link set eth1 master switch
number=1
for host in laptop node1 node2; do
  echo "10.99.0.$((++number)) $host" >>/etc/hosts
  ip netns add $host
  ip link add $host up master switch type veth peer name eth0 netns $host
  printf '%s\n' "addr add 10.99.0.$number/24 dev eth0" 'link set eth0 up' 'link set lo up' | ip -n $host -batch -
done
for host in node1 node2; do
  mkdir -p /run/$host/{bin,dev,proc}
  install -d -o alice "/run/$host$W/home" /run/$host/var/tmp
  cp "$(command -v busybox)" /run/$host/bin
  /run/$host/bin/busybox --install /run/$host/bin
  for folder in /dev /proc; do mount --rbind $folder /run/$host$folder; done
  ip netns exec $host unshare -u sh -c "hostname $host; /usr/sbin/sshd -o ChrootDirectory=/run/$host"
done
# The laptop's sshd lets the test type there. A line in the pipe `lid` sets its link up or down.
ip netns exec laptop /usr/sbin/sshd
mkfifo -m 666 "$W/lid"
while read -r position; do ip link set laptop "$position"; done <>"$W/lid" &
cd laptop
PATH=/usr/local/bin:$PATH as_user timeout 600 "$W/tests/objects/laptop_ssh_cases.sh" </dev/null
