#!/bin/bash
# Builds the machines of year_test.py, and runs COMMAND beside them as root.
# Exits with 77 (skipped) without root, namespaces, sshd, nftables or systemd-tmpfiles.
#   year_machines.sh BUILD_DIR COMMAND...
# shellcheck source=tests/team/machines.sh
. "$(dirname "$0")/machines.sh"
require ssh /usr/sbin/sshd systemd-tmpfiles
isolate "$@"
install_fanmill "$1"

add_ssh_users ada ben cleo dan

for machine in first second spare; do add_machine $machine; done
for machine in node1 node2; do add_machine $machine 'mount -t tmpfs none /usr/local; /usr/sbin/sshd'; done
add_machine desk /usr/sbin/sshd
add_machine laptop
for machine in first second spare; do admit_only $machine 'ip saddr != laptop tcp dport 7000'; done
"${@:2}"
