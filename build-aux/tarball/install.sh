#!/bin/sh
# Sets up Fanmill in the folder of this script, and changes nothing outside it. Run it again after you
# have moved the folder.
#
# Linux starts a program through a loader, whose absolute path is in the program. The programs in libexec/
# have an empty field for that path. This script copies them to bin/, and fills in the loader of lib/.
set -eu
unset CDPATH

fail() {
  printf 'install: %s\n' "$*" >&2
  exit 1
}
if [ $# -gt 0 ]; then
  echo "Usage: $0" >&2
  echo "Sets up Fanmill in its own folder. To use another place, move the folder there first." >&2
  exit 2
fi

self=$(readlink -f -- "$0")
home=${self%/*}
cd "$home"
[ "$(uname -m)" = '@MACHINE@' ] ||
  fail "this Fanmill was built for @MACHINE@, and this machine is $(uname -m). Build it from the source."

fresh=bin/.new.$$
trap 'rm -f "$fresh"' EXIT
while read -r program offset; do
  { cp "libexec/$program" "$fresh" && chmod 755 "$fresh" &&
    printf '%s\000' "$home/lib/@LOADER@" | dd of="$fresh" bs=1 seek="$offset" conv=notrunc 2>/dev/null; } ||
    fail "cannot write to $home/bin. Unpack the tarball in a folder of your own that has free space."
  # A rename does not disturb a running program.
  cmp -s "$fresh" "bin/$program" 2>/dev/null || mv -f "$fresh" "bin/$program"
done <libexec/offsets

version=$(bin/fanmill --version) ||
  fail "the programs do not start in $home. If its file system is mounted with noexec, move the folder."
printf '%s\n' "$version is ready."
case $home in
  *:*) printf '%s\n' "PATH cannot hold a folder with a colon, so link to $home/bin/fanmill from a folder in it." ;;
  *) printf '%s\n' "To use it, add this line to your shell's profile:" \
    "  export PATH='$(printf '%s\n' "$home" | sed "s/'/'\\\\''/g")/bin':\"\$PATH\"" ;;
esac
