# shellcheck shell=sh
# Sourced by the scripts that a user runs in a small system.

# check WHAT TEXT COMMAND...: the command has to succeed and to print the text.
check() {
  what=$1 text=$2
  shift 2
  if "$@" >output 2>&1 && { [ -z "$text" ] || grep -qF -- "$text" output; }; then echo "ok: $what"; else fail "$what"; fi
}
fail() {
  cat output
  echo "FAILED: $1"
  exit 1
}
fails() { ! "$@"; }
# loads_only PID FOLDER: the process has no library from another folder.
loads_only() { grep '\.so' "/proc/$1/maps" >libraries && ! grep -vF "$2/" libraries && cat libraries; }
worker_of() { cut -d ' ' -f 1 "hosts/$1"/.cache/fanmill/*/*/worker; }

# Writes an ssh that gives each host its own home. If user namespaces are allowed, it also hides $HIDDEN.
make_ssh_mock() {
  cat >bin/ssh-mock <<'END'
#!/bin/sh
export HOME="$HOME/hosts/$1" SSH_CLIENT='127.0.0.1 40000 22'
mkdir -p "$HOME" && cd || exit 255
unshare -rm true 2>/dev/null || exec sh -c "$2"
exec unshare -rm sh -ec 'mount -t tmpfs none "$HIDDEN"; exec sh -c "$0"' "$2"
END
  chmod +x bin/ssh-mock
}

# start_dashboard: starts it in the background, and waits until the file `address` has its address.
start_dashboard() {
  fanmill dashboard --port 0 --page-key key >address 2>dashboard.log &
  tenths=0
  until [ -s address ] || [ $((tenths += 1)) -gt 100 ]; do sleep 0.1; done
}
read_metrics() { wget -qO- --header "Authorization: Bearer $(cat key)" "$(cut -d '#' -f 1 address)metrics"; }
