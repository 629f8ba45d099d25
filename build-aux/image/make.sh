#!/bin/sh
# Makes an OCI image of busybox and the installed tarball, and prints its path. It needs no root and no container engine.
#   make.sh TARBALL OUTPUT_DIR    the tarball has to come from this machine, whose glibc completes it
set -eu
here=$(cd "$(dirname "$0")" && pwd)
tarball=$(realpath "$1")
out=$(cd "$2" && pwd)
export LC_ALL=C
umask 022
prefix=opt/fanmill
licences=$prefix/share/doc/fanmill/licences

fail() {
  echo "fanmill: cannot make the image: $*" >&2
  exit 1
}

# The tarball's own `install` would write the path of the temporary folder into the programs.
add_fanmill() {
  tar -xzf "$tarball" -C $prefix --strip-components=1 --no-same-owner
  while read -r program offset; do
    install "$prefix/libexec/$program" $prefix/bin
    printf '%s\000' "/$prefix/lib/${loader##*/}" | dd of="$prefix/bin/$program" bs=1 seek="$offset" conv=notrunc status=none
  done <$prefix/libexec/offsets
  rm -r $prefix/libexec $prefix/install $prefix/INSTALL.md
  # Each node pulls the image, and a pod needs no manual.
  (cd $prefix/share && rm -r man doc/fanmill/docs doc/fanmill/*.md doc/fanmill/proto/*.md)
}

# The programs that tasks bring look for glibc at its usual paths.
add_glibc() {
  usual=lib/$(c++ -print-multiarch)
  mkdir -p "$usual" ".${loader%/*}"
  ln -s "/$prefix/lib/${loader##*/}" ".$loader"
  for library in libanl.so.1 libc.so.6 libdl.so.2 libm.so.6 libmvec.so.1 libnsl.so.1 libpthread.so.0 libresolv.so.2 \
    librt.so.1 libutil.so.1 libgcc_s.so.1 libstdc++.so.6; do
    if [ -f $prefix/lib/$library ]; then
      ln -s /$prefix/lib/$library "$usual"
    elif [ -f "/$usual/$library" ]; then
      cp "/$usual/$library" "$usual"
    fi
  done
}

add_busybox() {
  cp /usr/share/doc/busybox-static/copyright $licences/busybox-static ||
    fail "busybox or its licence is missing. Install the package busybox-static, with its files in /usr/share/doc."
  cp /bin/busybox bin
  for program in $(/bin/busybox --list); do [ "$program" = busybox ] || ln -s busybox "bin/$program"; done
  ln -s /bin/busybox usr/bin/env
  dpkg-query -W -f '\nThe image also has further parts of libc6 in /lib, and /bin/busybox of the package ${Package}.
Its source is ${source:Package} ${source:Version}, linked with ${Built-Using}.\n' busybox-static >>$licences/README
}

version=${tarball##*/fanmill-}
version=${version%-linux-*}
loader=$(patchelf --print-interpreter /bin/sh)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
chmod 00755 .
mkdir -p bin dev etc home proc sys usr/bin var $prefix
# The home also serves a container that runs as another user.
mkdir -m 1777 tmp var/tmp home/fanmill
printf '%s\n' root:x:0:0::/:/bin/sh fanmill:x:65532:65532::/home/fanmill:/bin/sh >etc/passwd
printf '%s\n' root:x:0: fanmill:x:65532: >etc/group
echo 'hosts: files dns' >etc/nsswitch.conf
add_fanmill
add_glibc
add_busybox

# The manifests in deploy/kubernetes/ use this name.
"$here/pack.sh" . localhost/fanmill:local '{"User": "65532:65532", "WorkingDir": "/home/fanmill",
 "Env": ["PATH=/opt/fanmill/bin:/usr/local/bin:/usr/bin:/bin", "HOME=/home/fanmill"], "Cmd": ["fanmill", "--help"],
 "Labels": {"org.opencontainers.image.version": "'"$version"'"}}' "$out/fanmill-$version-oci.tar"
echo "$out/fanmill-$version-oci.tar"
