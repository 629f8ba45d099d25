#!/bin/bash
# fleet/hosts/host.sh in a folder that serves as a home, under each shell that may be a host's /bin/sh.
#   host_script_test.sh SOURCE_DIR
# shellcheck disable=SC2317  # functions that `check` and `trap` call
set -euo pipefail
script=$1/fleet/hosts/host.sh
work=$(mktemp -d)
export HOME=$work/home SSH_CLIENT="10.0.0.7 40000 22"
here=$HOME/.cache/fanmill/c1/n1
failed=0

cleanup() {
  for record in "$HOME"/.cache/fanmill/*/*/worker "$work"/other/*/*/*/worker; do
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
echo library >"$work/program/library"
chmod +x "$work/program"/*
tar -C "$work/program" --mtime=@1 -cf "$work/archive" start library

# call VERB HAS_ARCHIVE KEY [ARGUMENT...]: the answer of the script. The variables stand before it.
call() {
  local verb=$1 has_archive=$2 key=$3
  shift 3
  {
    printf '%s=%s\n' verb "$verb" folder c1/n1 patience 1 program p1 has_archive "$has_archive" \
      key_bytes ${#key} machine "${machine:-$(uname -m)}" controller_host 127.0.11.1 controller_port 1 \
      files "'start library'" dir "${dir:-}" is_outdated "${is_outdated:-}" old_dir "${old_dir:-}" \
      cluster "${cluster:-10.0.0.1:21000}"
    printf 'set -- .cache/fanmill/p1/start %s\n' "$*"
    cat "$script"
  } >"$work/script"
  { printf %s "$key"; [ -z "$has_archive" ] || cat "$work/archive"; } |
    $shell "$work/script" 2>&1 | sed -n 's/^@fanmill //p'
}
# Repeats the last call with a part of the archive. After the first line, it closes stdout and then stdin.
break_copy() {
  rm -f "$work/broken"
  { printf key1; head -c 600 "$work/archive"; until [ -e "$work/broken" ]; do sleep 0.05; done; } |
    env --default-signal=PIPE sh -c "exec $shell '$work/script'" 2>/dev/null |
    { timeout 100 grep -m 1 . || :; exec <&-; : >"$work/broken"; }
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
  check "shows the address that ssh comes from" "client 10.0.0.7*network *" "$(call client '' '')"
  check "asks for the program" program "$(call start '' key1)"
  check "leaves no key until then" no "$([ -e "$here/key" ] && echo yes || echo no)"
  first=$(call start yes key1 one)
  check "starts the worker" "started [1-9]*" "$first"
  await_line
  check "in the home, with the umask of the login" "started in $HOME with one and umask 0022" "$(cat "$here/log")"
  check "keeps the key to itself" "600 key1" "$(stat -c %a "$here/key") $(cat "$here/key")"
  check "starts nothing twice" "$first" "$(call start '' key1 one)"
  check "explains a worker that cannot connect" "blocked 10.0.0.7" "$(call why '' '')"
  second=$(call start '' key2 deaf)
  check "replaces the worker of an earlier cluster" "no yes" \
    "$(lives "$(pid_of "$first")") $(lives "$(pid_of "$second")")"
  check "kills a worker that does not stop" "stopped*" "$(call stop '' '')"
  check "and deletes all but the program" "no p1" "$(lives "$(pid_of "$second")") $(ls "$HOME/.cache/fanmill")"
  check "can repeat that" "stopped*" "$(call stop '' '')"
  check "gives the program the current date" "" "$(find "$HOME/.cache" -type f -mtime +1)"
  rm "$HOME/.cache/fanmill/p1/library"
  check "asks for a program that lacks a file" program "$(call start '' key1)"
  first=$(call start yes key1)
  check "and completes it" "started [1-9]* library" "$first $(cat "$HOME/.cache/fanmill/p1/library")"
  await_line

  copy=$HOME/.cache/fanmill/p1
  inode=$(stat -c %i "$copy/start")
  for damage in 'truncate -s 3' 'sed -i s/li/il/' 'chmod -x'; do
    $damage "$copy/library"
    check "asks for the program after $damage" program "$(call start '' key1)"
    check "and replaces only that file" "$first library $inode" \
      "$(call start yes key1) $(cat "$copy/library") $(stat -c %i "$copy/start")"
    check "which it then accepts" "$first" "$(call start '' key1)"
  done

  mkdir "$here/copy.73"
  call start yes key1 >/dev/null
  check "deletes a broken copy" "" "$(find "$here" -name 'copy.*')"
  rm -r "$copy/library"
  check "reports the progress of a copy" @fanmill-progress "$(break_copy)"
  check "and deletes it if the connection breaks" "" "$(find "$HOME/.cache" -name '*.[0-9]*')"
  call start yes key1 >/dev/null

  second=$(cluster=10.0.0.2:21000 call start '' key1)
  check "replaces the worker of a cluster that has moved" "no yes" \
    "$(lives "$(pid_of "$first")") $(lives "$(pid_of "$second")")"
  first=$second
  until [ "$(grep -c started "$here/log")" = 2 ]; do sleep 0.01; done

  other=$work/other/fanmill-$(id -u)
  second=$(dir=$work/other is_outdated=yes call start yes key1)
  here=$other/c1/n1 await_line
  check "moves the worker to another folder" "no yes" "$(lives "$(pid_of "$first")") $(lives "$(pid_of "$second")")"
  check "with its key" "$other/c1/n1/key" "$(find "$work" -name key)"
  check "and stops it there" "stopped*no" "$(dir=$work/other call stop '' '') $(lives "$(pid_of "$second")")"
  rm -r "$other" && ln -s "$HOME" "$other"
  check "refuses a folder that is a link" "failed $other is a link*" "$(dir=$work/other call start yes key1)"
  rm "$other"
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
  check "shows why it cannot write" "failed cannot create a folder in ~/.cache/fanmill: mkdir: *--host-dir" \
    "$(call start yes key1)"
done
exit $failed
