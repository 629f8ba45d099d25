#!/bin/bash
# Builds COUNT pairs of a head and a node for boot_test.py, and runs COMMAND beside them as root.
# Exits with 77 (skipped) without root, namespaces, sshd or nftables.
#   boot_machines.sh BUILD_DIR COUNT COMMAND...
# shellcheck source=tests/team/machines.sh
. "$(dirname "$0")/machines.sh"
require ssh ssh-agent /usr/sbin/sshd
isolate "$@"
install_fanmill "$1"
add_ssh_users ada
for pair in $(seq "$2"); do
  add_machine "head$pair"
  add_machine "node$pair" /usr/sbin/sshd
done
"${@:3}"
