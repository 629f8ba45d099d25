#!/bin/sh -e
# Runs a command in a network without a way out, where it has the address $MOCK_CLIENT. The hosts
# node1 and node2 of mock.sh get addresses of their own, as the parts of a gang need them.
if [ -z "${MOCK_NETWORKS:-}" ]; then
  export MOCK_NETWORKS=/run/netns PATH="$PATH:/usr/sbin"
  exec unshare -nm "$0" "$@"
fi
mount -t tmpfs none /run
ip link set lo up
ip link add switch address 02:00:00:00:00:01 up type bridge
ip address add "$MOCK_CLIENT/24" dev switch
for number in 1 2; do
  host=node$number
  ip netns add $host
  ip link add $host up master switch type veth peer name eth0 netns $host
  ip -n $host address add "${MOCK_CLIENT%.*}.1$number/24" dev eth0
  ip -n $host link set eth0 up
  ip -n $host link set lo up
done
exec "$@"
