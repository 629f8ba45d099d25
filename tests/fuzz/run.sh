#!/bin/sh
# Runs every fuzz target of a build folder for an equal share of the processor time:
#   tests/fuzz/run.sh BUILD_FOLDER SECONDS
# Keeps the inputs that reached new code in BUILD_FOLDER/corpus/, and those that failed in
# BUILD_FOLDER/failures/. Exits with 1 if an input failed.
set -eu
build=$1
seconds=$2
set -- "$build"/bin/*_fuzz
share=$((seconds / $#))
mkdir -p "$build/failures"
# Without addr2line, stack traces have no names. Every compiler installs it, with binutils.
export ASAN_OPTIONS="external_symbolizer_path=/usr/bin/addr2line ${ASAN_OPTIONS:-}"

fuzz() {
  target=$1
  name=${target##*/}
  corpus=$build/corpus/$name
  log=$build/failures/$name.log
  mkdir -p "$corpus"
  # The engine's entropic schedule would take half of the time for itself.
  if "$target" -max_total_time="$((share > 0 ? share : 1))" -timeout=10 -max_len=4096 -entropic=0 \
    -artifact_prefix="$build/failures/$name-" "$corpus" >"$log" 2>&1; then
    echo "$name: $(sed -n 's/^Done \([0-9]*\) runs/\1 inputs/p' "$log")"
  else
    grep -E 'check failed|ERROR|runtime error|^    #[0-9]+ .*fanmill::' "$log" | head -n 20
    echo "$name: an input failed. $log has the details; this runs it again:"
    echo "  $target $(sed -n 's/.*Test unit written to //p' "$log")"
    return 1
  fi
}

# The targets run in rounds, with one for each processor.
code=0
while [ $# -gt 0 ]; do
  pids=
  for _ in $(seq "$(nproc)"); do
    [ $# -gt 0 ] || break
    fuzz "$1" &
    pids="$pids $!"
    shift
  done
  for pid in $pids; do wait "$pid" || code=1; done
done
exit "$code"
