#!/bin/sh
# Runs a command in a minimal Debian, in a copy of the working tree without .git and without builds.
# Exits with the code of the command, or with 77 (skipped) if it cannot create that system.
#   clean_debian.sh [--keep FOLDER [--refresh]] SUITE root|user COMMAND...
#     SUITE          bookworm (Debian 12), trixie (Debian 13) or another name of a release
#     user           runs the command as an ordinary user with sudo
#     --keep FOLDER  keeps the system in FOLDER; a later call with the same FOLDER enters it again
#     --refresh      copies the changes of the working tree into that system, and keeps its builds
# For example: clean_debian.sh trixie user sh -c './run && ./test'
set -eu
tree=$(cd "$(dirname "$0")/../.." && pwd)

fail() {
  printf '%s\n' "$*" >&2
  exit 2
}
usage="Usage: $0 [--keep FOLDER [--refresh]] SUITE root|user COMMAND..."
work='' refresh=''
while [ $# -gt 2 ]; do
  case $1 in
    --keep) work=$(realpath -m "$2") && shift ;;
    --refresh) refresh=yes ;;
    -*) fail "$usage" ;;
    *) break ;;
  esac
  shift
done
[ $# -gt 2 ] || fail "$usage"
suite=$1 role=$2
shift 2
case $role in
  root) user=root home=/root path=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin ;;
  user) user=alice home=/home/alice path=/usr/local/bin:/usr/bin:/bin ;;
  *) fail "$usage" ;;
esac
# shellcheck source=tests/deploy/system.sh
. "$tree/tests/deploy/system.sh"

if [ -z "$work" ]; then
  work=$(mktemp -d)
  trap 'rm -rf --one-file-system "$work"' EXIT
  trap 'exit 130' HUP INT TERM
fi
system=$work/root
copy=$system$home/fanmill

create_system() {
  [ -z "$(ls -A "$work" 2>/dev/null)" ] ||
    fail "$work is not empty, and holds no complete system for '$suite $role'. Delete it, or name another folder."
  mkdir -p "$work"
  chmod 700 "$work"
  make_debian "$suite" "$system"
  if [ "$role" = user ]; then
    install_in "$system" sudo
    rm -f "$system"/var/lib/apt/lists/*_*
    enter "$system" useradd --create-home --shell /bin/bash "$user"
    printf '%s\n' "$user ALL=(ALL) NOPASSWD: ALL" 'Defaults env_keep += http_proxy' >"$system/etc/sudoers.d/$user"
  fi
  mkdir "$copy"
  : >"$work/sources"
}

# Unchanged files keep their dates and changed files get the present one, so a build repeats only what it must.
copy_sources() (
  cd "$tree"
  find . \( -name .git -o -name .cache -o -name __pycache__ -o -path ./build -o \
    -path './build-*' ! -path './build-aux*' -o -samefile "$work" \) -prune -o ! -type d -print |
    sort >"$work/sources.new"
  grep -vFxf "$work/sources.new" "$work/sources" | while read -r file; do rm -f "$copy/$file"; done
  mv "$work/sources.new" "$work/sources"
  while read -r file; do
    [ -e "$copy/$file" ] && cmp -s "$file" "$copy/$file" || echo "$file"
  done <"$work/sources" | tar -cf - -T - | tar -xmf - -C "$copy"
  chown -hR --reference="$system$home" "$copy"
)

if [ "$(cat "$work/kind" 2>/dev/null)" != "$suite $role" ]; then
  create_system
  copy_sources
  echo "$suite $role" >"$work/kind"
elif [ -n "$refresh" ]; then
  copy_sources
fi
enter "$system" setpriv --reuid="$user" --regid="$user" --init-groups \
  env -C "$home/fanmill" HOME="$home" USER="$user" LOGNAME="$user" PATH="$path" ${CI:+"CI=$CI"} "$@"
