# shellcheck shell=sh
# Sourced by the tests that need a Linux system in a folder. Exits with 77 (skipped) if this user cannot
# enter one. The folder has mounts only in a private namespace, so deleting it never reaches other files.
PATH=$PATH:/usr/sbin:/sbin

skip() {
  echo "skipped: $*"
  exit 77
}
[ "$(id -u)" = 0 ] || skip "only root can enter a system in a folder"
unshare -nmpf true 2>/dev/null || skip "this machine does not allow namespaces"

# quietly COMMAND...: shows the output of the command only if it fails.
quietly() {
  output=$("$@" 2>&1 </dev/null) && return
  printf '%s\n' "$output" | tail -n 15 >&2
  return 1
}

# enter [--offline] FOLDER COMMAND...: runs the command as root of that system, and ends all processes that
# it leaves. --offline gives it only a loopback. Unlike chroot, pivot_root allows user namespaces inside.
enter() (
  offline=
  if [ "$1" = --offline ]; then offline=-n && shift; fi
  cd "$1" || exit
  shift
  # The last shell stays as process 1, which has to reap orphans.
  # shellcheck disable=SC2016  # the inner shells expand it
  exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root TERM="${TERM:-dumb}" \
    ${http_proxy:+"http_proxy=$http_proxy"} unshare -impuf $offline --kill-child sh -ec '
    [ -z "$0" ] || ip link set lo up
    umask 022
    mount --bind "$PWD" "$PWD"
    cd "$PWD"
    mount -t proc proc proc
    mount --rbind /sys sys
    mount -t tmpfs -o mode=755 tmpfs dev
    cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
    cp -P /dev/fd /dev/stdin /dev/stdout /dev/stderr dev
    mkdir dev/pts dev/shm
    mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
    ln -s pts/ptmx dev/ptmx
    mount -t tmpfs tmpfs dev/shm
    { cat /etc/hosts; echo; echo "127.0.1.1 $(uname -n)"; } >etc/hosts
    [ ! -f /etc/resolv.conf ] || cat /etc/resolv.conf >etc/resolv.conf
    pivot_root . mnt
    exec /bin/sh -ec "cd /; umount -l /mnt; \"\$@\"; exit" sh "$@"' "$offline" "$@"
)

# make_debian SUITE FOLDER: creates a minimal Debian. The user's cache keeps an archive of each suite.
make_debian() {
  base=${XDG_CACHE_HOME:-$HOME/.cache}/fanmill-debian/$1.tar
  mkdir -p "$2" "${base%/*}"
  chmod 755 "$2"
  if [ -f "$base" ]; then
    tar -xpf "$base" --numeric-owner -C "$2"
  else
    bootstrap "$1" "$2"
    tar -cf "$base.$$" --numeric-owner -C "$2" .
    mv "$base.$$" "$base"
  fi
  # apt reaches the mirror as it does on this machine. No package starts a server or waits for the disk.
  apt-config dump | sed -En '/^Acquire::(https?::Proxy|Check-)/Ip' >"$2/etc/apt/apt.conf.d/50host"
  printf '#!/bin/sh\nexit 101\n' >"$2/usr/sbin/policy-rc.d"
  chmod 755 "$2/usr/sbin/policy-rc.d"
  echo force-unsafe-io >"$2/etc/dpkg/dpkg.cfg.d/unsafe-io"
}

# bootstrap SUITE FOLDER: downloads a minimal Debian from the mirror of this machine.
bootstrap() {
  command -v debootstrap >/dev/null || skip "there is no debootstrap"
  # shellcheck disable=SC2016  # apt expands it
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | sed -n 1p)
  if ! quietly unshare -mpf --kill-child debootstrap --variant=minbase "$1" "$2" ${mirror:+"$mirror"}; then
    case $output in *'Failed getting release'*) skip "the mirror of Debian does not deliver $1" ;; esac
    exit 1
  fi
  rm -f "$2"/var/cache/apt/archives/*.deb "$2"/var/cache/apt/*.bin "$2"/var/lib/apt/lists/*_*
}

# install_in FOLDER PACKAGE...: installs the packages in that Debian.
install_in() (
  folder=$1
  shift
  quietly enter "$folder" sh -ec 'apt-get update
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "$@"' sh "$@"
)

find_busybox() {
  busybox=$(command -v busybox) || skip "there is no busybox (busybox-static)"
  ! ldd "$busybox" >/dev/null 2>&1 || skip "busybox needs libraries; install busybox-static"
}

# make_busybox FOLDER: creates a system that has only busybox. REQUIRES: find_busybox has run.
make_busybox() {
  mkdir "$1"
  (cd "$1" && mkdir bin dev etc home mnt proc sys var && mkdir -m 1777 tmp var/tmp)
  cp "$busybox" "$1/bin/busybox"
  for program in $("$busybox" --list); do [ "$program" = busybox ] || ln -s busybox "$1/bin/$program"; done
  echo 'root:x:0:0::/:/bin/sh' >"$1/etc/passwd"
}

# add_alice FOLDER: adds an ordinary user to that system.
add_alice() {
  echo 'alice:x:1000:1000::/home/alice:/bin/sh' >>"$1/etc/passwd"
  echo 'alice:x:1000:' >>"$1/etc/group"
  [ ! -f "$1/etc/shadow" ] || echo 'alice:*:::::::' >>"$1/etc/shadow"
  install -d -o 1000 -g 1000 "$1/home/alice"
}
