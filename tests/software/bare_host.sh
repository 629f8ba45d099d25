#!/bin/sh
# Takes the place of ssh. It runs the command in the root $BARE_HOSTS/HOST, which has only busybox and glibc.
# The command has to respect the modes of files, as an ordinary user does.
#   bare_host.sh HOST COMMAND...
set -eu
host=$1 root=$BARE_HOSTS/$1
shift
if [ ! -d "$root" ]; then
  for folder in bin dev etc home proc tmp usr/bin var/tmp; do mkdir -p "$root/$folder"; done
  cp /bin/busybox "$root/bin"
  "$root/bin/busybox" --install "$root/bin"
  ln -s /bin/env "$root/usr/bin"
  libraries=$(dirname "$(ldd /bin/sh | grep -o '/.*/libc\.so')")
  cp --parents "$(ldd /bin/sh | grep -o '/[^ ]*/ld-[^ ]*')" "$root"
  for name in c.so.6 dl.so.2 m.so.6 mvec.so.1 pthread.so.0 resolv.so.2 rt.so.1 util.so.1; do
    [ ! -e "$libraries/lib$name" ] || cp --parents "$libraries/lib$name" "$root"
  done
fi
# The host lacks build-aux/tsan.supp, so ThreadSanitizer would spend minutes on false reports about libzmq.
# shellcheck disable=SC2016  # the inner shell expands the variables
PATH=$PATH:/usr/sbin exec unshare --map-root-user --mount --uts sh -ec '
  hostname "$1"
  mount --rbind /dev "$0/dev"
  mount --rbind /proc "$0/proc"
  exec setpriv --bounding-set=-all,+sys_chroot chroot "$0" \
    /bin/env -i PATH=/bin HOME=/home SSH_CLIENT="127.0.0.1 40000 22" TSAN_OPTIONS=report_bugs=0 \
    sh -c "cd; $2"' "$root" "$host" "$*"
