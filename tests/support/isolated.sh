#!/bin/sh
# Runs a command with its own process ids and loopback network, so that its clusters can take the default ports.
# Where namespaces are not allowed, it runs on this machine's loopback, and `fanmill up` looks for free ports.
user=-r
[ "$(id -u)" != 0 ] || user=
PATH=$PATH:/usr/sbin
unshare $user -npf --mount-proc ip link set lo up 2>/dev/null || exec "$@"
# The shell stays as process 1, which reaps the daemons.
exec unshare $user -npf --mount-proc --kill-child sh -c 'ip link set lo up && "$@"; exit' sh "$@"
