#!/bin/bash
# Upgrades running clusters of the last release to the programs of BUILD_DIR. It needs root, sshd and micromamba, and each skip is a failure.
# It also upgrades 0.2.0. The first call builds each release that has no argument from the git history, in build-tools/.
#   upgrade.sh BUILD_DIR [OLD_BUILD_DIR [BUILD_DIR_OF_0.2.0]]
set -euo pipefail

# The last release, as its --version prints it. The text ends with its commit.
last_release=0.3.0+git20270108.0eda1c8
# `fanmill restart` refuses a cluster of this release.
refused_release=0.2.0+git20270102.666bee1

checkout=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=build-aux/prepare.sh
. "$checkout/build-aux/prepare.sh"
[[ $# = [123] ]] || { sed -n '2,4s/^# //p' "$0" >&2 && exit 2; }

fail() {
  say "upgrade.sh: $*"
  exit 1
}

# without_skips COMMAND...: fails unless the command has passed all of its checks.
without_skips() {
  local code=0
  "$@" </dev/null 2>&1 | tee "$copy/output" || code=$?
  if [ $code = 77 ] || grep -aq '^skipped: ' "$copy/output"; then
    fail "a check was skipped, which counts as a failure here; supply what it needs"
  fi
  return $code
}

# build_release VERSION: builds it in build-tools/, or continues an interrupted build. Sets $dir to the build folder.
# The folder is a clone, because the version text comes from git.
build_release() {
  local version=$1 root=$checkout/build-tools/release-${1##*.} commit
  if [ ! -d "$root" ]; then
    commit=$(git -C "$checkout" rev-parse -q --verify "${version##*.}^{commit}") ||
      fail "this copy lacks the commit of $version; to get the whole history of a clone: git fetch --unshallow"
    rm -rf "$root.new"
    git clone -q --no-checkout "$checkout" "$root.new"
    git -C "$root.new" checkout -q --detach "$commit"
    mv "$root.new" "$root"
  fi
  # shellcheck disable=SC2119  # it needs no further package
  prepare_product
  # shellcheck disable=SC2086  # the words are targets
  build $programs
  [ "$("$root/build/bin/fanmill" --version)" = "fanmill $version" ] ||
    fail "the build in $root does not have the version $version; correct it in this script, or delete that folder"
}

# copy_build BUILD_DIR NAME
copy_build() {
  mkdir -p "$copy/$2"/{bin,python}
  for program in $programs; do cp "$1/bin/$program" "$copy/$2/bin"; done
  cp -rL "$1/python/fanmill" "$copy/$2/python"
}

# The ordinary user may have no access to the clone. The hosts cannot see this folder.
copy=$(mktemp -d -p /tmp)
trap 'rm -rf "$copy"' EXIT
on_hosts=("$checkout/tests/software/ssh_hosts.sh" --far "$(realpath "$1")/bin/slow_link" 20 20)

copy_build "$1" new
if [ $# -ge 2 ]; then
  copy_build "$2" old
else
  without_skips "${on_hosts[@]}" true # An unsuitable machine fails before the long build.
  build_release "$last_release"
  copy_build "$dir" old
fi
[ $# = 3 ] || build_release "$refused_release"
refused_build=${3:-$dir}
tools=$checkout/build-tools/objects
# shellcheck disable=SC2016  # the inner shell expands the variables
without_skips bash -c '. "$0"; fetch "$1" rclone rclone; fetch "$1" minio-server minio' "$checkout/tests/schedulers/isolate.sh" "$tools"
install -D -t "$copy/tools" "$tools"/{rclone/bin/rclone,minio-server/bin/minio}
cp -r "$checkout"/tests/{release/upgrade_*.py,objects/{store,fake_rclone}.py,support} "$copy"
chmod -R a+rX "$copy"

without_skips "${on_hosts[@]}" env TEST_RCLONE="$copy/tools/rclone" TEST_S3_SERVER=10.99.0.1:9000 /usr/bin/python3 "$copy/upgrade_story.py"
without_skips env FANMILL_OLD_BIN="$copy/old/bin" "$checkout/tests/run" --build "$copy/new" \
  "$checkout/tests/team/restart_test.py" -k upgrade
without_skips env FANMILL_OLD_BIN="$refused_build/bin" "$checkout/tests/run" --build "$copy/new" \
  "$checkout/tests/release/upgrade_by_down.py"
