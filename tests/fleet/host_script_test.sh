#!/bin/bash
# lib/fleet/host.sh in a folder that serves as a home, under each shell that may be a host's /bin/sh.
#   host_script_test.sh SOURCE_DIR
# shellcheck disable=SC2317  # functions that `check` and `trap` call
set -euo pipefail
script=$1/lib/fleet/host.sh
work=$(mktemp -d)
export HOME=$work/home SSH_CLIENT="10.0.0.7 40000 22"
here=$HOME/.cache/fanmill/c1/n1
failed=0

cleanup() {
  for record in "$HOME"/.cache/fanmill/*/*/worker; do
    [ ! -f "$record" ] || kill -9 "$(cut -d' ' -f1 "$record")" 2>/dev/null || :
  done
  rm -rf "$work"
}
trap cleanup EXIT

# A program that ignores SIGTERM if it is told so.
mkdir "$work/program"
cat >"$work/program/start" <<'START'
#!/bin/sh
[ "$1" = deaf ] && trap '' TERM
echo "started in $PWD with $* and umask $(umask)"
exec sleep 1000
START
chmod +x "$work/program/start"
tar -C "$work/program" -cf "$work/archive" start

# call VERB HAS_ARCHIVE KEY [ARGUMENT...]: the answer of the script. The variables stand before it.
call() {
  local verb=$1 has_archive=$2 key=$3
  shift 3
  {
    printf '%s=%s\n' verb "$verb" folder c1/n1 patience 1 program p1 has_archive "$has_archive" \
      key_bytes ${#key} machine "${machine:-$(uname -m)}" controller_host 127.0.11.1 controller_port 1
    printf 'set -- .cache/fanmill/p1/start %s\n' "$*"
    cat "$script"
  } >"$work/script"
  { printf %s "$key"; [ -z "$has_archive" ] || cat "$work/archive"; } |
    $shell "$work/script" 2>&1 | sed -n 's/^@fanmill //p'
}
check() { # check WHAT EXPECTED GOT
  # shellcheck disable=SC2053  # the expectation is a pattern
  if [[ $3 == $2 ]]; then
    echo "ok: $shell: $1"
  else
    echo "FAILED: $shell: $1: expected '$2', got '$3'"
    failed=1
  fi
}
lives() { kill -0 "$1" 2>/dev/null && ! grep -q ') Z' "/proc/$1/stat" 2>/dev/null && echo yes || echo no; }
pid_of() { echo "${1#started }"; }
await_line() { until grep -q started "$here/log" 2>/dev/null; do sleep 0.01; done; }

for shell in dash bash "busybox sh"; do
  command -v "${shell%% *}" >/dev/null || { echo "skipped: there is no ${shell%% *}"; continue; }
  rm -rf "$HOME"
  mkdir "$HOME"
  umask 022
  check "shows the address that ssh comes from" "client 10.0.0.7" "$(call client '' '')"
  check "asks for the program" program "$(call start '' key1)"
  check "leaves no key until then" no "$([ -e "$here" ] && echo yes || echo no)"
  first=$(call start yes key1 one)
  check "starts the worker" "started [1-9]*" "$first"
  await_line
  check "in the home, with the umask of the login" "started in $HOME with one and umask 0022" "$(cat "$here/log")"
  check "keeps the key to itself" "600 key1" "$(stat -c %a "$here/key") $(cat "$here/key")"
  check "starts nothing twice" "$first" "$(call start '' key1 one)"
  check "explains a worker that cannot connect" blocked "$(call why '' '')"
  second=$(call start '' key2 deaf)
  check "replaces the worker of an earlier cluster" "no yes" \
    "$(lives "$(pid_of "$first")") $(lives "$(pid_of "$second")")"
  check "kills a worker that does not stop" stopped "$(call stop '' '')"
  check "and deletes all but the program" "no p1" "$(lives "$(pid_of "$second")") $(ls "$HOME/.cache/fanmill")"
  check "can repeat that" stopped "$(call stop '' '')"
  check "refuses another processor" "failed its processor is *, and this Fanmill was built for z80" \
    "$(machine=z80 call start '' key1)"

  # A stranger that has the pid of the worker by now stays.
  sleep 1000 &
  mkdir -p "$here"
  echo "$! 1 $(cat /proc/sys/kernel/random/boot_id)" >"$here/worker"
  call stop '' '' >/dev/null
  check "leaves a stranger with the same pid alone" yes "$(lives $!)"
  kill $!
  rm -rf "$HOME/.cache" && : >"$HOME/.cache"
  check "shows why it cannot write" "failed cannot create a folder in ~/.cache/fanmill: mkdir: *" \
    "$(call start yes key1)"
done
exit $failed
