# shellcheck shell=sh disable=SC2034,SC2154
# Sourced by ./run, ./test, ./package and .ci/run: brings what a build needs, configures and builds.
# POSIX sh. Expects $root, the folder of the checkout.

# Debian 12 and 13 need these packages to build and run Fanmill, to test it, and to package it.
build_packages="g++ cmake ninja-build pkg-config protobuf-compiler libprotobuf-dev libzmq3-dev
  cppzmq-dev libabsl-dev libspdlog-dev libcli11-dev nlohmann-json3-dev libsqlite3-dev libtomlplusplus-dev
  libmicrohttpd-dev nettle-dev libzstd-dev libarchive-dev libdeflate-dev libutf8proc-dev
  python3-zmq python3-protobuf python3-cloudpickle python3-zstandard"
test_packages="libgtest-dev libgmock-dev python3 python3-pil iproute2 openssh-client openssh-server
  busybox-static nodejs git libfaketime nftables procps mold curl make python3-joblib python3-numpy
  python3-pytest jq"
# The package of CPython's own tests has the version of Python in its name.
case $(cat /etc/debian_version 2>/dev/null) in
  12.*) test_packages="$test_packages libpython3.11-testsuite" ;;
  13.*) test_packages="$test_packages libpython3.13-testsuite" ;;
esac
package_packages="busybox-static dpkg-dev file libdeflate-tools patchelf python3"

# This suffix selects the version of clang. The default of Debian 12 is too old for this code.
case $(cat /etc/debian_version 2>/dev/null) in 12.*) clang_suffix=-16 ;; *) clang_suffix= ;; esac
fuzz_packages="clang$clang_suffix libclang-rt$clang_suffix-dev"
lint_packages="clang-tidy$clang_suffix flake8 mypy shellcheck"

# The executables that users get.
programs="fanmill fanmill-controller fanmill-ventilator fanmill-sink fanmill-worker fanmill-relay"

say() { echo "$@" >&2; }

progress_period_s=30

# with_progress DESCRIBE COMMAND...: runs the command in a subshell, and returns its exit code. Meanwhile it
# prints the output of the command line DESCRIBE twice a minute. No process stays behind after a signal.
with_progress() {
  describe=$1
  shift
  # The pipe carries nothing. It closes when the command has ended.
  { exit_code=$({ { "$@" >&4 3>&- 4>&- && echo 0 >&3 || echo $? >&3; } | print_progress; } 3>&1); } 4>&1
  return "${exit_code:-1}"
}

print_progress() {
  since=$(date +%s)
  until timeout "$progress_period_s" cat || [ $? != 124 ]; do
    seconds=$(($(date +%s) - since))
    printf 'fanmill: %s (%d:%02d so far)\n' "$($describe)" $((seconds / 60)) $((seconds % 60)) >&2
  done
}

# missing PACKAGE...: prints those that are not installed.
missing() {
  for package in "$@"; do
    dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q 'install ok installed' ||
      printf '%s ' "$package"
  done
}

# Sets as_root to the prefix of a command that needs root. Fails if the user cannot become root.
find_root() {
  as_root=
  [ "$(id -u)" != 0 ] || return 0
  as_root=sudo
  ! sudo -n true 2>/dev/null || return 0
  # sudo replies differently to a user without any rights, who therefore sees no prompt.
  LC_ALL=C sudo -nv 2>&1 | grep -q 'password is required' && (: </dev/tty) 2>/dev/null &&
    sudo -p 'fanmill: sudo needs the password of %p to install packages: ' true
}

# apt_get ARGUMENT...: runs apt-get as root, and shows its output only if it fails. Waits while another
# process holds one of apt's locks; apt's own DPkg::Lock::Timeout covers only the lock of dpkg.
apt_get() {
  until output=$($as_root env LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get -qy "$@" </dev/null 2>&1); do
    case $output in
      *'Could not get lock'*) ;;
      *) printf '%s\n' "$output" | tail -n 15 >&2; return 1 ;;
    esac
    [ -n "${has_waited:-}" ] || say "fanmill: waiting for another package manager to release the lock of apt"
    has_waited=yes
    sleep 2
  done
}

apt_install() { apt_get update && apt_get install --no-install-recommends "$@"; }

# need PACKAGE...: installs the missing packages, or explains how to and exits with 69 (EX_UNAVAILABLE).
need() {
  [ "${FANMILL_SKIP_PACKAGES:-}" != 1 ] || return 0
  if ! command -v dpkg-query >/dev/null 2>&1; then
    say "fanmill: this system is not Debian. Make sure that it has the equivalents of these packages: $*"
    say "To hide this notice, set FANMILL_SKIP_PACKAGES=1."
    return 0
  fi
  absent=$(missing "$@")
  [ -n "$absent" ] || return 0
  if ! find_root; then
    say "fanmill: some packages are missing, and only root can install them. Run this as root, then try again:"
    say "  apt-get update && apt-get install -y --no-install-recommends $absent"
    say "If you have the libraries elsewhere, set FANMILL_SKIP_PACKAGES=1 to skip this check."
    say "The tarball of Fanmill needs neither root nor a compiler; see docs/INSTALL.md."
    exit 69
  fi
  say "fanmill: installing $absent"
  # shellcheck disable=SC2086  # the words are packages
  if ! with_progress 'echo installing packages' apt_install $absent; then
    say "fanmill: the installation failed. Fix the error above, then install the packages with:"
    say "  apt-get update && apt-get install -y --no-install-recommends $absent"
    exit 69
  fi
}

# configure PRESET [OPTION...]: sets $dir to build (release) or build-PRESET. Configures that folder with
# the options of CMake, unless it is configured already.
configure() {
  preset=$1
  shift
  case $preset in release) dir=$root/build ;; *) dir=$root/build-$preset ;; esac
  log=$dir/build.log
  [ ! -f "$dir/build.ninja" ] && [ ! -f "$dir/Makefile" ] || return 0
  mkdir -p "$dir"
  say "fanmill: building in ${dir#"$root"/}"
  [ "$preset" != release ] ||
    say "fanmill: the first build of the programs costs about 12 processor minutes, or twice that on a slow machine (CPUs here: $(nproc))"
  # --fresh drops the results of an attempt that failed.
  (cd "$root" && cmake --fresh --preset "$preset" "$@") >"$log" 2>&1 && return
  rm -f "$dir/build.ninja"
  tail -n 20 "$log" >&2
  exit 1
}

# turn_on NAME...: turns on these options of CMake in $dir. A failure keeps the old settings.
turn_on() {
  options=
  for name; do
    grep -q "^$name:BOOL=ON$" "$dir/CMakeCache.txt" || options="$options -D$name=ON"
  done
  [ -n "$options" ] || return 0
  cp "$dir/CMakeCache.txt" "$dir/CMakeCache.old"
  # shellcheck disable=SC2086  # the words are options
  cmake $options "$dir" >"$log" 2>&1 && return
  mv "$dir/CMakeCache.old" "$dir/CMakeCache.txt"
  tail -n 20 "$log" >&2
  exit 1
}

# build [TARGET...]: builds in $dir. Shows each step on a terminal and in CI, and otherwise a line of progress.
build() {
  if [ -n "${CI:-}" ] || [ -t 2 ]; then
    cmake --build "$dir" ${1:+--target "$@"} >&2 || exit 1
  else
    with_progress describe_build build_into_log "$@" || { tail -n 40 "$log" >&2; exit 1; }
  fi
}

build_into_log() { NINJA_STATUS='[%f/%t] ' cmake --build "$dir" ${1:+--target "$@"} >"$log" 2>&1; }

describe_build() {
  echo "building$(sed -n 's|^\[\([0-9]*\)/\([0-9]*\)\] .*|: \1 of \2 steps are done|p' "$log" | tail -n 1)"
}

# prepare_product [PACKAGE...]: installs the packages of the build and these, and configures without the
# tests. Sets $product to the targets that `cmake --install` needs.
prepare_product() {
  # shellcheck disable=SC2086  # the words are packages
  need $build_packages "$@"
  configure release -DFANMILL_BUILD_TESTS=OFF -DFANMILL_BUILD_BENCH=OFF
  product=$programs
  # The archive exists only where Abseil has static libraries.
  if grep -qs fanmill_archive "$dir/build.ninja" "$dir/Makefile"; then product="$product fanmill_archive"; fi
}

# prepare_tests release|asan|tsan: installs the packages of that build, and configures it with the tests.
# shellcheck disable=SC2086  # the words are packages
prepare_tests() {
  need $build_packages $test_packages
  case $1 in
    release)
      configure release -DFANMILL_BUILD_TESTS=ON -DFANMILL_BUILD_BENCH=ON
      turn_on FANMILL_BUILD_TESTS FANMILL_BUILD_BENCH
      ;;
    asan)
      need $fuzz_packages
      configure asan -DFANMILL_BUILD_TESTS=ON "-DCMAKE_CXX_COMPILER=clang++$clang_suffix" \
        "-DCMAKE_C_COMPILER=clang$clang_suffix"
      turn_on FANMILL_FUZZ
      ;;
    tsan) configure tsan -DFANMILL_BUILD_TESTS=ON ;;
  esac
}
