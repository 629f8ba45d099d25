#!/bin/bash
# fanmill up, add and down, and deploy/ssh.sh, with real sshds: h0 is the user's machine and h1 to h4 are hosts. Each
# is a network namespace with a host name, a home and an sshd of its own, joined by a bridge in another one. h5 is
# in a second network, behind h1. The user is not root, and the hosts cannot see the files of h0. Nothing outside
# the namespaces is touched. Exits with 77 (skipped) where namespaces or sshd are not to be had.
#   ssh_test.sh BUILD_DIR
# shellcheck disable=SC2317  # functions that `check` and `trap` call
set -euo pipefail
bin=$(cd "$1/bin" && pwd)
root=$(cd "$(dirname "$0")/../.." && pwd)
sshd=$(command -v sshd || echo /usr/sbin/sshd)
id=fm$$
machines=(0 1 2 3 4 5)
uid=54321
work=

inside() { ip netns pids "$id-h$1" 2>/dev/null; } # N: the processes of machine N
cleanup() {
  for name in sw "${machines[@]/#/h}"; do
    # Whatever the test left in there, by the namespace it lives in.
    ip netns pids "$id-$name" 2>/dev/null | xargs -r kill -9 2>/dev/null || :
    ip netns del "$id-$name" 2>/dev/null || :
    rm -rf "/etc/netns/$id-$name"
  done
  rmdir /etc/netns 2>/dev/null || :
  [ -z "$work" ] || rm -rf "$work"
}

skip() {
  echo "skipped: $*"
  exit 77
}

[ "$(id -u)" = 0 ] || skip "only root can make network namespaces"
command -v ip >/dev/null || skip "there is no ip (iproute2)"
[ -x "$sshd" ] || skip "there is no sshd (openssh-server)"
ip netns add "$id-sw" 2>/dev/null || skip "network namespaces cannot be made here"
trap cleanup EXIT

work=$(mktemp -d)
chmod 755 "$work"
ssh-keygen -q -t ed25519 -N '' -f "$work/hostkey"
ssh-keygen -q -t ed25519 -N '' -f "$work/id"
cat >"$work/sshd_config" <<CONFIG
Port 22
# The default key exchange would take most of the processor time of this test.
KexAlgorithms curve25519-sha256
HostKey $work/hostkey
AuthorizedKeysFile $work/id.pub
StrictModes no
UsePAM no
PasswordAuthentication no
PidFile none
CONFIG
# All homes have the same path. Only h0 has Fanmill, in a folder that the user can reach.
home=$work/home programs=$work/programs
mkdir "$home" "$programs" "$programs/bin" "$programs/deploy" "$work/disks"
chown "$uid" "$work/id"
cat >"$work/ssh_config" <<CONFIG
Host no-key
  HostName h1
  IdentityFile none
  IdentitiesOnly yes
Host new-key
  HostName h1
  StrictHostKeyChecking yes
  UserKnownHostsFile /dev/null
Host self
  HostName 127.0.0.1
Host slow-h1
  HostName h1
  ProxyCommand bash -c 'sleep 1; exec 3<>/dev/tcp/h1/22; cat <&3 & cat >&3; kill \$!'
Host new-gate
  HostName h1
  StrictHostKeyChecking ask
  UserKnownHostsFile /dev/null
Host behind-new-gate
  HostName h2
  ProxyJump new-gate
Host closed-behind-h1
  HostName h2
  Port 1
  ProxyJump h1
Host h1
  LogLevel INFO
Host inside-h1
  HostName 127.0.0.1
  ProxyJump h1
Host h5-by-jump
  HostName h5
  ProxyJump h1
Host h2 h3
  RemoteCommand tmux new -A
  RequestTTY force
  StdinNull yes
  LocalForward 8888 localhost:8888
  ExitOnForwardFailure yes
Host h* v6-* self slow-h1 *-h1
  IdentityFile $work/id
Host *
  StrictHostKeyChecking no
  UserKnownHostsFile $home/known
  LogLevel ERROR
CONFIG
printf '127.0.0.1 localhost\n' >"$work/hosts"
printf '10.97.0.15 h5\n10.96.0.12 h2-lab\n' >>"$work/hosts"
for i in 0 1 2 3 4 9; do # h9 has a name and no machine
  printf '10.99.0.1%s h%s\nfd99::1%s v6-h%s\n' "$i" "$i" "$i" "$i" >>"$work/hosts"
done

ip -n "$id-sw" link add br0 type bridge
ip -n "$id-sw" link set br0 up
for i in "${machines[@]}"; do
  ip netns add "$id-h$i"
  ip -n "$id-h$i" link set lo up
  mkdir -p "/etc/netns/$id-h$i"
  install -d -o "$uid" -g "$uid" "$work/disks/home$i"
  cp "$work/hosts" "/etc/netns/$id-h$i/hosts" # ip netns exec binds this over /etc/hosts
done
for i in 0 1 2 3 4; do
  ip link add name eth0 netns "$id-h$i" type veth peer name "p$i" netns "$id-sw"
  ip -n "$id-sw" link set "p$i" master br0 up
  ip -n "$id-h$i" addr add "10.99.0.1$i/24" dev eth0
  ip -n "$id-h$i" addr add "fd99::1$i/64" dev eth0 nodad
  ip -n "$id-h$i" link set eth0 up
done
# cable NETWORK M N: joins two machines.
cable() {
  ip link add name eth1 netns "$id-h$2" type veth peer name eth1 netns "$id-h$3"
  for i in "$2" "$3"; do
    ip -n "$id-h$i" addr add "$1.1$i/24" dev eth1
    ip -n "$id-h$i" link set eth1 up
  done
}
cable 10.97.0 1 5
mkdir -p /run/sshd

# Hosts differ in the login shell. h1 greets in a file that bash reads for ssh too; h3 and h4 share a home.
echo 'echo Welcome; hostname' >"$work/disks/home1/.bashrc"
home_of() { echo "$work/disks/home$(($1 == 4 ? 3 : $1))"; }
for i in "${machines[@]}"; do
  case $i in 2) shell=tcsh ;; 3) shell=fish ;; *) shell=bash ;; esac
  { cat /etc/passwd; echo "fanmill-user:*:$uid:$uid::$home:$(command -v $shell || command -v bash)"; } >"$work/passwd$i"
done

# as_root_on N COMMAND: on machine N, with its own host name, home and login shell.
as_root_on() {
  local n=$1
  shift
  HOME=$home ip netns exec "$id-h$n" unshare -u sh -c "mount --bind $(home_of "$n") $home && cd $home &&
    mount -t tmpfs none $work/disks && mount --bind $work/passwd$n /etc/passwd && hostname h$n &&
    exec \"\$@\"" sh "$@"
}
# on N COMMAND: likewise as the user, and with Fanmill.
on() {
  local n=$1
  shift
  as_root_on "$n" sh -c "mount --bind $bin $programs/bin && mount --bind $root/deploy $programs/deploy &&
    exec setpriv --reuid $uid --regid $uid --clear-groups \"\$@\"" sh "$@"
}

# The hosts lack what Fanmill needs: its folder, libzmq, and a /var/tmp that they can write to.
zmq=$(ldd "$bin/fanmill-worker" | awk '/libzmq/ {print $3}')
start_sshd() { # N
  (as_root_on "$1" sh -c "mount --bind /dev/null $zmq; mount -t tmpfs -o ro none /var/tmp
    mount -t tmpfs none $bin; exec $sshd -D -f $work/sshd_config -o PidFile=$work/sshd$1.pid -E $work/sshd$1.log" &) 2>/dev/null
}
# await_sshd N: until it listens.
await_sshd() {
  local tries=0
  until [ -s "$work/sshd$1.pid" ]; do
    [ $((tries += 1)) -lt 200 ] || { cat "$work/sshd$1.log"; echo "FAILED: sshd $1 does not listen"; exit 1; }
    sleep 0.05
  done
}
for i in 1 2 3 4 5; do start_sshd "$i"; done
for i in 1 2 3 4 5; do await_sshd "$i"; done

export PATH=$programs/bin:$PATH
unset FANMILL_CONTROLLER FANMILL_KEY FANMILL_STATE XDG_STATE_HOME SSH_AUTH_SOCK
state=$(home_of 0)/.local/state/fanmill
ssh=(--ssh "ssh -F $work/ssh_config")
failed=0
check() { # check WHAT CONDITION...
  local what=$1
  shift
  if "$@"; then echo "ok: $what"; else echo "FAILED: $what"; cat "$work/said"; failed=1; fi
}
# code_of CODE COMMAND...: whether it ends with that code on h0; what it said is in $work/said.
code_of() {
  local wanted=$1 code=0
  shift
  on 0 "$@" >"$work/said" 2>&1 || code=$?
  [ "$code" = "$wanted" ] || { echo "(exit code $code)"; return 1; }
}
says() { grep -qE -- "$1" "$work/said"; }
refused() { ! "$@" >/dev/null 2>&1; }
fanmill_on() { inside "$1" | xargs -r -n1 -I{} cat /proc/{}/comm 2>/dev/null | grep -c fanmill || :; }
left() {
  local count=0
  for i in "${machines[@]}"; do count=$((count + $(fanmill_on "$i"))); done
  echo $count
}
hosts_that_work() {
  on 0 fanmill submit --wait --cwd / --array 1-60 -- sh -c 'sleep 0.05; hostname' sh {} | sort -u | tr '\n' ' '
}

check "three hosts come up although the fourth is off" code_of 6 fanmill up "${ssh[@]}" --slots 2 h1 h2 h3 h9
check "that one is named" says '^fanmill: h9: .*(No route to host|timed out)'
check "a host is named when it is ready" says '^fanmill: h1: ready \(2 slots\)$'
check "all of them work, whatever their login shell" test "$(hosts_that_work)" = "h1 h2 h3 "
try_it=$(sed -n 's/.*to try it: //p' "$work/said")
check "the command that up shows works there" test "$(on 0 sh -c "$try_it" | wc -l)" = 10
check "the key is private" test "$(stat -c %a "$work"/disks/home1/.cache/fanmill/*/h1/key)" = 600
address=$(cat "$state/address")
check "without the key nobody gets in" refused on 0 env FANMILL_STATE="$home/none" fanmill list --controller "$address"
check "a host that shares a home is added" code_of 0 fanmill add h4
check "a host that wants a password is not" code_of 6 fanmill add no-key
check "and is named" says 'no-key: it does not accept a login without a password'
check "nor is one with an unknown key" code_of 6 fanmill add new-key
check "which is named too" says 'new-key: its host key is not known here'

# h2 is switched off and on again. A process may end or start between the listing and the kill.
while [ -n "$(inside 2)" ]; do inside 2 | xargs -r kill -9 2>/dev/null || :; done
rm "$work/sshd2.pid"
start_sshd 2
await_sshd 2
check "a host that was restarted is added" code_of 0 fanmill add h2
check "with its slots" says 'h2: ready \(2 slots\)'
check "it works again" test "$(hosts_that_work)" = "h1 h2 h3 h4 "

check "a host is drained" code_of 0 fanmill drain h4
check "and does not come back" code_of 6 fanmill up
check "which the others show" test "$(hosts_that_work)" = "h1 h2 h3 "

# h3 cannot be reached while the cluster goes down.
ip -n "$id-sw" link set p3 down
check "down names the hosts that it cannot reach" code_of 6 fanmill down --now
check "and only these" says 'may still be running on: h3\.'
check "the others have stopped" test "$(fanmill_on 1) $(fanmill_on 2) $(fanmill_on 4)" = "0 0 0"
ip -n "$id-sw" link set p3 up
# An ARP query from the outage may have sent its last probe, and would fail the next connection.
ip -n "$id-h0" neighbour flush all
check "the next down reaches h3" code_of 0 fanmill down
check "nothing is left" test "$(left)" = 0
check "nor a key" test -z "$(find "$work"/disks/home* -name key)"

# IPv6, and a firewall: the hosts have no route to this address of h0.
check "IPv6 will do" code_of 0 fanmill up v6-h1
check "as the address too" grep -qF '[fd99::10]:21000' "$state/address"
check "it goes down" code_of 0 fanmill down
ip -n "$id-h0" addr add 10.98.0.10/32 dev lo
check "a host that cannot connect back is named" code_of 6 fanmill up --address 10.98.0.10 h1
check "with the ports" says 'h1: its worker cannot connect to the controller at 10.98.0.10:21000; allow ports 21000 to 21999'
check "and stopped by down" code_of 0 fanmill down

# This machine is one of the hosts, and the first to answer.
start_sshd 0
await_sshd 0
check "a list of hosts may name this machine" code_of 0 fanmill up self slow-h1
check "both go down" code_of 0 fanmill down

# The disk of h1 is full, as its sshd sees it.
on_disk_of_h1=(nsenter -m -t "$(cat "$work/sshd1.pid")")
"${on_disk_of_h1[@]}" sh -c "rm -r $home/.cache; install -d -o $uid $home/.cache; mount -t tmpfs -o size=1m none $home/.cache"
check "a full disk is named" code_of 6 fanmill up h1
check "with the reason" says 'h1: cannot unpack the worker program in ~/.cache/fanmill \([0-9]+ KiB are free\): tar: '
"${on_disk_of_h1[@]}" mount -o remount,size=100m,noexec "$home/.cache"
check "a home without programs is named" code_of 6 fanmill add h1
check "with the option" says 'h1: .* is mounted noexec; name another folder with --host-dir'
check "which works" code_of 0 fanmill add --host-dir scratch h1
check "and down works" code_of 0 fanmill down
"${on_disk_of_h1[@]}" umount "$home/.cache"

# Jump hosts. `script` provides a terminal, on which ssh could ask.
check "hosts behind jump hosts fail" code_of 5 script -qec \
  "fanmill up closed-behind-h1 behind-new-gate inside-h1 h5-by-jump" /dev/null </dev/null
check "a closed port is named" says 'closed-behind-h1: its jump host cannot connect to it: Connection refused'
check "so is a jump host's unknown key" says 'behind-new-gate: the host key of its jump host is not known'
check "ssh asks nothing" refused says 'yes/no'
check "another machine's loopback address is refused" says "inside-h1: .* sees the address '127.0.0.1'; .*--address"
check "the ways around a missing route are named" says 'h5-by-jump: .*--tunnel.*--via'
check "no login is left" test -z "$(inside 0 | xargs -r ps -o comm= -p | grep -x ssh)"

# h5 has no route to h0.
check "a host joins through a relay on its gateway" code_of 0 fanmill up --via h1 h5
check "it works" test "$(hosts_that_work)" = "h5 "
check "a host that was never reached is missing" code_of 6 fanmill add closed-behind-h1
check "and does not hinder down" code_of 0 fanmill down
check "which ends the relay too" test "$(left)" = 0
check "a host joins through a tunnel" code_of 0 fanmill up --tunnel h5-by-jump h2
check "it works too" test "$(hosts_that_work)" = "h2 h5 "
worker=$(cat "$(home_of 5)"/.cache/fanmill/*/h5-by-jump/worker)
awk '$3 == "tunnel-h5-by-jump" {print $1}' "$state/relays" | xargs kill -9
check "a broken tunnel is opened again" code_of 0 fanmill add h5-by-jump
check "for the same worker" test "$worker" = "$(cat "$(home_of 5)"/.cache/fanmill/*/h5-by-jump/worker)"
check "the other host leaves through its tunnel" code_of 0 fanmill drain h2
check "the new tunnel works" test "$(hosts_that_work)" = "h5 "
check "the tunnels end" code_of 0 fanmill down
check "with their relays" test "$(left)" = 0
check "and their logins" test -z "$(inside 0 | xargs -r ps -o comm= -p | grep -x ssh)"

# A door opens on a running cluster. Tunnels then lead to it, also in the place of a gateway's relay.
await_ticket() { # N
  for _ in $(seq 600); do
    grep -qs ^fanmill-ticket "$(home_of "$1")"/.cache/fanmill/*/*/key && return
    sleep 0.1
  done
  return 1
}
check "a cluster has a tunnel" code_of 0 fanmill up --tunnel h2
check "it gets a door, and further hosts" code_of 0 fanmill up --door h0:7000 h3 'h5 route=via:h1'
check "the gateway gets no key" test -z "$(find "$(home_of 1)" -name key)"
check "the cluster restarts" code_of 0 fanmill restart
check "the first host gets a ticket too" await_ticket 2
check "all hosts are ready" code_of 0 fanmill up
check "and work" test "$(hosts_that_work)" = "h2 h3 h5 "
check "the door closes" code_of 0 fanmill down
check "nothing of it is left" test "$(left)" = 0

# h2 is in another network of h0, and no longer in the first one.
cable 10.96.0 0 2
ip -n "$id-h2" addr flush dev eth0
check "a cluster comes up in one network" code_of 0 fanmill up --fresh h1
check "a host joins from the other" code_of 0 fanmill add h2-lab
check "at the address that it sees" says 'h2-lab: .* uses a relay on this machine at 10.96.0.10:21000'
check "both networks go down" code_of 0 fanmill down
ip -n "$id-h2" addr add 10.99.0.12/24 dev eth0

# Local clusters have no place for hosts.
check "a cluster on this machine" code_of 0 fanmill up --fresh
check "takes no hosts" code_of 6 fanmill add h1
check "and says what to do" says 'accepts only workers on this machine. To use other hosts: fanmill down'
check "down it goes" code_of 0 fanmill down

# The script of earlier versions, and its options.
ssh_up=("$programs/deploy/ssh.sh" up -n 2 -d "$home/script" -s "ssh -F $work/ssh_config")
check "deploy/ssh.sh starts a cluster" code_of 0 "${ssh_up[@]}" -a h0 -p 23000 h1 h2
to=(--controller "$(cat "$(home_of 0)/script/address")" --key "$home/script/cluster.key")
check "with an address and a key for other commands" test \
  "$(on 0 fanmill submit --wait --cwd / "${to[@]}" -- echo ::: a)" = a
check "it goes down with receipts" code_of 0 "$programs/deploy/ssh.sh" down -d "$home/script"
check "and leaves nothing" test "$(left)" = 0
check "no cluster comes up if no host can be reached" code_of 5 "${ssh_up[@]}" h9
check "and no record of it is left" refused grep -qs h9 "$(home_of 0)/script/hosts"
check "nor of its processes" test ! -e "$(home_of 0)/script/pids"

# By hand, the ventilator and the sink choose an address that the other machine can reach.
by_hand() {
  local common=(--key "$home/key" --state "$home/hand")
  on 0 fanmill keygen "$home/key"
  cp -p "$(home_of 0)/key" "$(home_of 1)"
  on 0 fanmill-controller --listen 10.99.0.10 "${common[@]}" &
  on 0 fanmill-ventilator --controller 10.99.0.10 "${common[@]}" &
  on 0 fanmill-sink --controller 10.99.0.10 "${common[@]}" &
  on 1 fanmill-worker --controller 10.99.0.10 --key "$home/key" &
  to=(--controller 10.99.0.10 --key "$home/key")
  test "$(on 0 timeout 20 fanmill submit --wait "${to[@]}" -- sh -c hostname ::: 1)" = h1
} 2>/dev/null
check "a cluster that is started by hand reaches a worker elsewhere" by_hand
check "and goes down" on 0 fanmill shutdown "${to[@]}"
exit $failed
