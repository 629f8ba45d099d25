#!/bin/sh
# Packs the programs of a build with their libraries, the loader and all licences, and prints the path of
# the tarball. It takes the libraries from the Debian packages of this machine.
#   make.sh BUILD_DIR OUTPUT_DIR
set -eu
here=$(cd "$(dirname "$0")" && pwd)
build=$(cd "$1" && pwd)
out=$(cd "$2" && pwd)
unset LD_LIBRARY_PATH LD_PRELOAD DESTDIR
export LC_ALL=C
umask 022

# The programs load the first two on demand. The others are the parts of glibc that a host's module for user
# names (LDAP, SSSD) may load, and they have to match our libc.
on_demand="libzmq.so.5 libmicrohttpd.so.12 libdl.so.2 libpthread.so.0 libresolv.so.2 librt.so.1 libutil.so.1"

fail() {
  echo "fanmill: cannot make the tarball: $*" >&2
  exit 1
}

# Prints the paths of all libraries and of the loader.
list_libraries() {
  set --
  for library in $on_demand; do
    path=$(c++ "-print-file-name=$library")
    [ -f "$path" ] || fail "$library is missing. Install it."
    set -- "$@" "$path"
  done
  ldd libexec/* "$@" >"$work/ldd"
  ! grep 'not found' "$work/ldd" >&2 || fail "the libraries above are missing. Install them."
  printf '%s\n' "$@"
  sed -n 's|^\t\(.* => \)\{0,1\}\(/.*\) (0x.*|\2|p' "$work/ldd"
}

# package_of FILE: dpkg knows a library either below /usr/lib or below /lib.
package_of() {
  real=$(realpath "$1")
  owner=$(dpkg-query -S "$real" 2>/dev/null || dpkg-query -S "${real#/usr}" 2>/dev/null) ||
    fail "$1 belongs to no Debian package, so its licence is unknown. Build with Debian's libraries."
  echo "${owner%%: *}"
}

# credit PART PACKAGE: adds the notice of the package, and a line that names its source.
credit() {
  notice=/usr/share/doc/${2%:*}/copyright
  [ -f "$notice" ] || fail "$notice is missing. Let dpkg install /usr/share/doc, and reinstall $2."
  cp "$notice" "$licences/${2%:*}"
  dpkg-query -W -f "$1"'\t${Package}\t${source:Package}\t${source:Version}\n' "$2" >>"$work/sources"
}

# relocate PROGRAM: makes it use lib/, and prints the offset of the field for the loader's path.
relocate() {
  # Unlike RUNPATH, RPATH wins over LD_LIBRARY_PATH, and also applies to the libraries of libraries.
  # shellcheck disable=SC2016  # the loader expands it
  patchelf --force-rpath --set-rpath '$ORIGIN/../lib' "$1"
  patchelf --set-interpreter "$(printf '%-4095s' /run-install-first)" "$1" # the kernel's limit
  echo "${1##*/} $(($(readelf -lW "$1" | awk '$1 == "INTERP" {print $2}')))"
}

command -v patchelf >/dev/null || fail "patchelf is missing. Install it."
version=$("$build/bin/fanmill" --version)
name=fanmill-${version#fanmill }-linux-$(uname -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cmake --install "$build" --component fanmill --strip --prefix "$work/$name" >/dev/null
cd "$work/$name"
rm -r lib # the units of systemd, which look for the programs in /usr
mv bin libexec
mkdir bin lib
mv libexec/fanmill-cancel bin # a link to fanmill

licences=share/doc/fanmill/licences
mkdir -p "$licences"
for linked in "$licences"/*; do
  rm -f "$linked"
  credit 'bin/*' "${linked##*/}-dev"
done
list_libraries >"$work/libraries"
while read -r path; do
  file=lib/${path##*/}
  [ ! -e "$file" ] || continue
  cp "$path" "$file"
  # A search path of its own would take a library out of lib/.
  ! readelf -d "$file" | grep -q '(R\(UN\)\?PATH)' || patchelf --remove-rpath "$file"
  package=$(package_of "$path")
  credit "$file" "$package"
done <"$work/libraries"
cp -RL /usr/share/common-licenses "$licences"
{
  cat <<END
Fanmill is under the Apache License 2.0; see ../LICENSE. This tarball also contains the libraries below, from
$(sed -n 's/^PRETTY_NAME="\(.*\)"/\1/p' /etc/os-release). You may replace any file in lib/ by a compatible one.

This folder has the notice of each package, under the name of the package. The texts that the notices cite as
/usr/share/common-licenses are in common-licenses/. Debian's archive and its snapshots have the source code:
  apt-get source SOURCE=VERSION

END
  { printf 'FILE\tPACKAGE\tSOURCE\tVERSION\n'; sort "$work/sources"; } |
    awk -F '\t' '{printf "%-28s %-22s %-16s %s\n", $1, $2, $3, $4}'
} >"$licences/README"
# Packages of one source have the same notice. tar stores the bytes of hard links only once.
find "$licences" -type f -exec sha256sum {} + | sort | while read -r sum file; do
  if [ "$sum" = "${last_sum:-}" ]; then ln -f "$first" "$file"; else last_sum=$sum first=$file; fi
done

loader=$(patchelf --print-interpreter libexec/fanmill)
chmod 755 "lib/${loader##*/}"
for program in libexec/*; do
  relocate "$program"
  chmod 644 "$program"
  install "$here/not_installed.sh" "bin/${program##*/}"
done >"$work/offsets"
mv "$work/offsets" libexec
sed "s/@MACHINE@/$(uname -m)/g; s/@LOADER@/${loader##*/}/" "$here/install.sh" >install
chmod 755 install
ln -s share/doc/fanmill/docs/INSTALL.md INSTALL.md

tar -cf "$work/all.tar" --sort=name --owner=0 --group=0 --numeric-owner --mode=go=u-w -C "$work" "$name"
# This program writes smaller files than gzip, in the same format.
libdeflate-gzip -12 <"$work/all.tar" >"$out/$name.tar.gz"
echo "$out/$name.tar.gz"
