#!/bin/sh
# Runs clang-tidy on one file, unless it has passed before with the same sources and settings. Like ccache, it keeps
# that knowledge in the user's cache: all new files together take clang-tidy about 50 processor minutes.
#   build-aux/tidy.sh [OPTION...] FILE      from the root of the checkout
set -eu
. build-aux/prepare.sh
for file; do :; done
sources=$(g++ -std=c++20 -x c++ -MM -MG -I. -Iinclude "$file" | tr ' ' '\n' | grep -E '\.(cc|h)$')
key=$({
  "clang-tidy$clang_suffix" --version
  cat .clang-tidy proto/*.proto
  sed /^passed=/d build-aux/lint.sh
  for source in $sources; do
    [ ! -f "$source" ] || cat "$source"
    # A pass holds only for the files that the line filter names.
    case $* in *"\"${source#"$PWD"/}\""*) echo linted ;; esac
  done
} | sha256sum | cut -d ' ' -f 1)
passed=${XDG_CACHE_HOME:-$HOME/.cache}/fanmill-tidy
[ ! -e "$passed/$key" ] || exit 0
"clang-tidy$clang_suffix" "$@" || exit 1
mkdir -p "$passed"
: >"$passed/$key"
