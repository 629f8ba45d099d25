#!/bin/bash
# ssh-mock.sh HOST COMMAND: stands in for ssh. It runs COMMAND on this machine as the login shell
# of HOST would: in a home of its own, $MOCK_HOMES/HOST, and after a greeting. A host named tcsh1 or fish1 has that
# login shell. Names below fail as ssh does.
host=$1 command=$2
fail() {
  printf '%s\r\n' "$@" >&2
  exit 255
}
client=$MOCK_CLIENT
case $host in
  off*) [ -e "$MOCK_HOMES/$host.on" ] || fail "ssh: connect to host $host port 22: No route to host" ;;
  unknown) fail "ssh: Could not resolve hostname unknown: Name or service not known" ;;
  stranger) fail "No ED25519 host key is known for stranger and you have requested strict checking." \
    "Host key verification failed." ;;
  *password) fail "$host: Permission denied (publickey,password)." ;;
  behind-jump) client=192.0.2.1 ;;
esac
case $host in
  tcsh* | fish*) shell=${host%%[0-9]*} ;;
  *) shell=bash ;;
esac
export HOME=$MOCK_HOMES/${MOCK_HOME:-$host} SSH_CLIENT="$client 40000 22"
mkdir -p "$HOME" && cd "$HOME" || exit 255
printf 'Welcome to %s' "$host" # without a newline
exec "$shell" -c "$command"
