# shellcheck shell=bash
# Moves machines behind slow and distant links with real TCP, after `isolate`. Exits with 77 (skipped) without tun devices.
[ -c /dev/net/tun ] || skip "there is no /dev/net/tun"

# move_far SLOW_LINK NAME MBIT ROUND_TRIP_MS: replaces the machine's cable. SLOW_LINK is the program of bench/slow_link.cc.
# The machine keeps its address, because the host "head" answers for it and forwards its packets.
move_far() {
  local address
  address=$(awk -v name="$2" '$2 == name {print $1}' /etc/hosts)
  ip -n "$2" link delete eth0
  "$1" "$3" "$3" "$4"
  ip link set dev far netns "$2"
  printf '%s\n' 'link set dev far name eth0' "addr add $address/24 dev eth0" 'link set eth0 txqueuelen 20000 up' | ip -n "$2" -batch -
  printf '%s\n' "link set dev near name far-$2" "link set far-$2 txqueuelen 20000 up" "route add $address dev far-$2" | ip -batch -
  echo 1 | tee /proc/sys/net/ipv4/{ip_forward,conf/eth0/proxy_arp} >/dev/null
}
