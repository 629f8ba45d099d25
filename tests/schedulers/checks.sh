# shellcheck shell=bash
# The tests of this folder source these functions, and end with `exit $failed`.
# shellcheck disable=SC2034  # the tests read it
failed=0

# check WHAT CONDITION...
check() {
  if "${@:2}"; then echo "ok: $1"; else echo "FAILED: $1" && failed=1; fi
}

# within SECONDS CONDITION...: waits until the condition holds. Prints only the output of the last failed attempt.
within() {
  local end=$((SECONDS + $1)) output
  until output=$("${@:2}" 2>&1); do
    [ $SECONDS -lt $end ] || { echo "$output" && return 1; }
    sleep 0.3
  done
}

# prints TEXT COMMAND...: the command succeeds, and its stdout is exactly the text.
prints() {
  local output
  output=$("${@:2}") && [ "$output" = "$1" ] && return
  printf 'expected:\n%s\ngot:\n%s\n' "$1" "$output"
  return 1
}

# exits CODE PATTERN COMMAND...: the exit code and a line of the output match these extended regular expressions.
exits() {
  local output code=0
  output=$("${@:3}" 2>&1) || code=$?
  [[ $code =~ ^($1)$ ]] && grep -Eq -- "$2" <<<"$output" && return
  printf 'exit code %s:\n%s\n' "$code" "$output"
  return 1
}

# shows PATTERN COMMAND...
shows() { exits '.*' "$@"; }
