#!/bin/sh
# Lints C++, Python and shell scripts. Every finding is an error. The linters cover the files that are new
# since the commit $since; a file that was moved, or split off another one, is not new.
# Exits with 77 (skipped) in a clone without the history.
#   build-aux/lint.sh        lints those that have changed since the commit $passed, at which all of them passed
#   build-aux/lint.sh --all  lints all of them
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)
cd "$root"
. build-aux/prepare.sh
since=f03827e
# If this script has become slow, move this commit forward to one at which it passes.
passed=7988ad8b
build="build-lint"

case $* in
  '') ;;
  --all) passed=$since ;;
  *) say "Usage: $0 [--all]"; exit 2 ;;
esac
for commit in $since $passed; do
  git cat-file -e "$commit^{commit}" 2>/dev/null && continue
  say "skipped: this copy lacks commit $commit, so the linters cannot tell which files are new."
  say "To get the whole history of a clone: git fetch --unshallow"
  exit 77
done

# new PATTERN...: prints the files to lint. Git follows a file best from commit to commit.
new() {
  git diff --name-only "$passed" -- "$@" >"$build/changed"
  git diff --name-only --diff-filter=A "$since" -- "$@" | grep -Fxf "$build/changed" | while read -r file; do
    added=$(git log --follow -M40% --diff-filter=A --format=%H -- "$file" | tail -n 1)
    [ -n "$added" ] && git merge-base --is-ancestor "$added" "$since" || echo "$file"
  done
}

# lint WHAT COMMAND...: passes the files on stdin to the command, one by one on each processor.
lint() {
  log=$build/$1.log
  shift
  xargs -r -n 1 -P "$(nproc)" "$@" >"$log" 2>&1 && return
  grep -v ' warnings\{0,1\} generated\.$' "$log" >&2
  exit 1
}

# units FILE...: prints what clang-tidy has to read to see these files. Nearly all of its time goes into
# the headers of libraries, so it reads the units of the unity build, cut down to these files.
units() {
  printf '%s\n' "$@" | sed 's|.*|#include "'"$root"'/&"|' >"$build/includes"
  : >"$build/covered"
  find "$build" -name 'unity_*.cxx' | while read -r unit; do
    kept=$(grep -Fxf "$build/includes" "$unit" | grep -vFxf "$build/covered") || continue
    echo "$kept" | tee -a "$build/covered" >"$unit"
    echo "$unit"
  done
  for file in "$@"; do
    grep -qFx -e "#include \"$root/$file\"" -e "#include \"$file\"" "$build/covered" "$@" || echo "$file"
  done
}

mkdir -p "$build"
cc=$(new '*.cc' '*.h')
if [ -n "$cc" ]; then
  # shellcheck disable=SC2086  # the words are packages
  need $build_packages $test_packages clang-tidy$clang_suffix
  find "$build" -name 'unity_*.cxx' -delete
  cmake -S "$root" -B "$build" -G Ninja -DCMAKE_UNITY_BUILD=ON -DCMAKE_EXPORT_COMPILE_COMMANDS=ON -DCCACHE=OFF \
    -DCMAKE_DISABLE_PRECOMPILE_HEADERS=ON -DFANMILL_BUILD_TESTS=ON -DFANMILL_BUILD_BENCH=ON \
    -DCMAKE_CXX_FLAGS=-Wno-unknown-warning-option >"$build/build.log"
  protoc --cpp_out="lite:$build" -I. proto/*.proto
  lines=$(echo "$cc" | sed 's/.*/{"name": "&"},/')
  # The analyzer would take as long again.
  # shellcheck disable=SC2086  # the words are files
  units $cc | lint clang-tidy build-aux/tidy.sh -p "$build" --quiet --checks='-clang-analyzer-*' \
    --extra-arg="-I$root/include" --extra-arg="-I$root/$build" \
    --warnings-as-errors='*' --header-filter='.*' --line-filter="[${lines%,}]"
fi

py=$(new '*.py')
if [ -n "$py" ]; then
  need flake8 mypy protobuf-compiler python3-zmq python3-zstandard
  echo "$py" | lint flake8 flake8 --max-line-length=100
  echo "$py" | grep -v '^tests/\|^python/' >"$build/typed" || true
  # The package is checked whole, with the types of its generated messages.
  rm -rf "$build/typed-package"
  cp -r python "$build/typed-package"
  protoc -Iproto --pyi_out="$build/typed-package/fanmill" fanmill.proto
  MYPYPATH=$build/typed-package xargs mypy --config-file build-aux/mypy.ini --cache-dir "$build/mypy" \
    "$build/typed-package/fanmill" <"$build/typed"
fi

need shellcheck
new '*.sh' | lint shellcheck shellcheck -x
