#!/bin/bash
# fanmill up, add and down, and deploy/ssh.sh, with real sshds: h0 is the user's machine and h1 to h4 are hosts. Each
# is a network namespace with a host name, a home and an sshd of its own, joined by a bridge in another one. Nothing
# outside them is touched. Exits with 77 (skipped) where namespaces or sshd are not to be had.
#   ssh_test.sh BUILD_DIR
# shellcheck disable=SC2317  # functions that `check` and `trap` call
set -euo pipefail
bin=$(cd "$1/bin" && pwd)
root=$(cd "$(dirname "$0")/../.." && pwd)
sshd=$(command -v sshd || echo /usr/sbin/sshd)
id=fm$$
machines=(0 1 2 3 4)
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
ssh-keygen -q -t ed25519 -N '' -f "$work/hostkey"
ssh-keygen -q -t ed25519 -N '' -f "$work/id"
cat >"$work/sshd_config" <<CONFIG
Port 22
HostKey $work/hostkey
AuthorizedKeysFile $work/id.pub
StrictModes no
UsePAM no
PasswordAuthentication no
PidFile none
CONFIG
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
Host h* v6-* self slow-h1
  IdentityFile $work/id
Host *
  User root
  StrictHostKeyChecking no
  UserKnownHostsFile $work/known
  LogLevel ERROR
CONFIG
printf '127.0.0.1 localhost\n' >"$work/hosts"
for i in "${machines[@]}" 9; do # h9 has a name and no machine
  printf '10.99.0.1%s h%s\nfd99::1%s v6-h%s\n' "$i" "$i" "$i" "$i" >>"$work/hosts"
done

ip -n "$id-sw" link add br0 type bridge
ip -n "$id-sw" link set br0 up
for i in "${machines[@]}"; do
  ip netns add "$id-h$i"
  ip link add name eth0 netns "$id-h$i" type veth peer name "p$i" netns "$id-sw"
  ip -n "$id-sw" link set "p$i" master br0 up
  ip -n "$id-h$i" addr add "10.99.0.1$i/24" dev eth0
  ip -n "$id-h$i" addr add "fd99::1$i/64" dev eth0 nodad
  ip -n "$id-h$i" link set eth0 up
  ip -n "$id-h$i" link set lo up
  mkdir -p "/etc/netns/$id-h$i" "$work/home$i"
  cp "$work/hosts" "/etc/netns/$id-h$i/hosts" # ip netns exec binds this over /etc/hosts
done
mkdir -p /run/sshd

# Hosts differ in the login shell. h1 greets in a file that bash reads for ssh too; h3 and h4 share a home.
# All homes have the same path. It is not root's real home, which may hold this checkout.
home=$work/root
mkdir "$home"
echo 'echo Welcome; hostname' >"$work/home1/.bashrc"
home_of() { [ "$1" = 4 ] && echo "$work/home3" || echo "$work/home$1"; }
for i in "${machines[@]}"; do
  case $i in 2) shell=tcsh ;; 3) shell=fish ;; *) shell=bash ;; esac
  path=$(command -v $shell || command -v bash)
  sed "s|^\(root:.*:\)[^:]*:[^:]*$|\1$home:$path|" /etc/passwd >"$work/passwd$i"
done

# on N COMMAND: on machine N, with its own host name, home and login shell.
on() {
  local n=$1
  shift
  HOME=$home ip netns exec "$id-h$n" unshare -u sh -c "mount --bind $(home_of "$n") $home &&
    mount --bind $work/passwd$n /etc/passwd && hostname h$n && exec \"\$@\"" sh "$@"
}

# The hosts lack what Fanmill needs: its folder, libzmq, and a /var/tmp that they can write to.
zmq=$(ldd "$bin/fanmill-worker" | awk '/libzmq/ {print $3}')
for i in 1 2 3 4; do
  on "$i" sh -c "mount --bind /dev/null $zmq; mount -t tmpfs none $root; mount -t tmpfs -o ro none /var/tmp
    exec $sshd -D -f $work/sshd_config -o PidFile=$work/sshd$i.pid -E $work/sshd$i.log" &
  disown
done
# await_sshd N: until it answers.
await_sshd() {
  local tries=0
  until on 0 ssh -o BatchMode=yes -F "$work/ssh_config" "h$1" true >/dev/null 2>&1; do
    [ $((tries += 1)) -lt 100 ] || { cat "$work/sshd$1.log"; echo "FAILED: sshd $1 does not answer"; exit 1; }
    sleep 0.1
  done
}
for i in 1 2 3 4; do await_sshd "$i"; done

export PATH=$bin:$PATH FANMILL_STATE=$work/state
unset FANMILL_CONTROLLER FANMILL_KEY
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
check "the key is private" test "$(stat -c %a "$work"/home1/.cache/fanmill/*/h1/key)" = 600
address=$(cat "$FANMILL_STATE/address")
check "without the key nobody gets in" refused on 0 env -u FANMILL_STATE fanmill list --controller "$address"
check "a host that shares a home is added" code_of 0 fanmill add h4
check "a host that wants a password is not" code_of 6 fanmill add no-key
check "and is named" says 'no-key: it does not accept a login without a password'
check "nor is one with an unknown key" code_of 6 fanmill add new-key
check "which is named too" says 'new-key: its host key is not known here'

# h2 is switched off and on again.
inside 2 | xargs kill -9
on 2 "$sshd" -D -f "$work/sshd_config" -E "$work/sshd2.log" &
disown
await_sshd 2
check "a host that was restarted is added" code_of 0 fanmill add h2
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
check "the next down reaches h3" code_of 0 fanmill down
check "nothing is left" test "$(left)" = 0
check "nor a key" test -z "$(find "$work"/home* -name key)"

# IPv6, and a firewall: the hosts have no route to this address of h0.
check "IPv6 will do" code_of 0 fanmill up v6-h1
check "as the address too" grep -qF '[fd99::10]:21000' "$FANMILL_STATE/address"
check "it goes down" code_of 0 fanmill down
ip -n "$id-h0" addr add 10.98.0.10/32 dev lo
check "a host that cannot connect back is named" code_of 6 fanmill up --address 10.98.0.10 h1
check "with the ports" says 'h1: its worker cannot connect to the controller at 10.98.0.10:21000; allow ports 21000 to 21999'
check "and stopped by down" code_of 0 fanmill down

# This machine is one of the hosts, and the first to answer.
on 0 "$sshd" -D -f "$work/sshd_config" -E "$work/sshd0.log" &
disown
await_sshd 0
check "a list of hosts may name this machine" code_of 0 fanmill up self slow-h1
check "both go down" code_of 0 fanmill down

# The disk of h1 is full, as its sshd sees it.
on_disk_of_h1=(nsenter -m -t "$(cat "$work/sshd1.pid")")
"${on_disk_of_h1[@]}" sh -c "rm -r $home/.cache; mkdir $home/.cache; mount -t tmpfs -o size=1m none $home/.cache"
check "a full disk is named" code_of 6 fanmill up h1
check "with the reason" says 'h1: cannot unpack the worker program in ~/.cache/fanmill \([0-9]+ KiB are free\): tar: '
"${on_disk_of_h1[@]}" umount "$home/.cache"
check "and down works" code_of 0 fanmill down

# Local clusters have no place for hosts.
check "a cluster on this machine" code_of 0 fanmill up
check "takes no hosts" code_of 6 fanmill add h1
check "and says what to do" says 'accepts only workers on this machine. To use other hosts: fanmill down'
check "down it goes" code_of 0 fanmill down

# The script of earlier versions, and its options.
ssh_up=("$root/deploy/ssh.sh" up -n 2 -d "$work/script" -s "ssh -F $work/ssh_config")
check "deploy/ssh.sh starts a cluster" code_of 0 "${ssh_up[@]}" -a h0 -p 23000 h1 h2
to=(--controller "$(cat "$work/script/address")" --key "$work/script/cluster.key")
check "with an address and a key for other commands" test \
  "$(on 0 fanmill submit --wait --cwd / "${to[@]}" -- echo ::: a)" = a
check "it goes down with receipts" code_of 0 "$root/deploy/ssh.sh" down -d "$work/script"
check "and leaves nothing" test "$(left)" = 0
check "no cluster comes up if no host can be reached" code_of 5 "${ssh_up[@]}" h9
check "and no record of it is left" test ! -e "$work/script/pids" -a ! -e "$work/script/hosts"

# By hand, the ventilator and the sink choose an address that the other machine can reach.
by_hand() {
  local common=(--key "$work/key" --state "$work/hand")
  on 0 fanmill keygen "$work/key"
  on 0 fanmill-controller --listen 10.99.0.10 "${common[@]}" &
  on 0 fanmill-ventilator --controller 10.99.0.10 "${common[@]}" &
  on 0 fanmill-sink --controller 10.99.0.10 "${common[@]}" &
  on 1 fanmill-worker --controller 10.99.0.10 --key "$work/key" &
  to=(--controller 10.99.0.10 --key "$work/key")
  test "$(on 0 timeout 20 fanmill submit --wait "${to[@]}" -- sh -c hostname ::: 1)" = h1
} 2>/dev/null
check "a cluster that is started by hand reaches a worker elsewhere" by_hand
check "and goes down" on 0 fanmill shutdown "${to[@]}"
exit $failed
