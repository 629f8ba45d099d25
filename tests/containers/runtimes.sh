#!/bin/bash
# runtimes.sh TOOLS COMMAND...: runs the command as an ordinary user of podman and Apptainer, which it downloads into TOOLS.
# SingularityCE is in $W/singularity, outside PATH.
# One busybox image is there in four forms: localhost/small:1, the folder $W/small, $W/small.sif and $W/small.tar.
# The PATH of localhost/closed:1 leads into a folder that only root can enter.
# The image localhost/python:1 and the folder $W/python also have this system's Python. No registry is reachable.
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "$0")/../schedulers/isolate.sh"

# crun does not support a mix of cgroup v1 and v2.
if [ ! -d "$1/podman" ]; then
  require apt-get
  mapfile -t missing < <(apt-get install -s --no-install-recommends podman runc catatonit uidmap | awk '/^Inst [^ ]* \(/ { print $2 }')
  debs "$1/podman" busybox-static "${missing[@]}"
fi
for package in apptainer singularityce; do
  [ ! -x "$1/${package%ce}/bin/${package%ce}" ] || continue
  require micromamba
  micromamba create -qy -p "$1/${package%ce}" -c conda-forge $package
done
isolate "$@"

cp -a "$1"/podman/etc/* /etc && cp -a "$1"/podman/usr/* /usr # Only these folders are overlays.
[ ! -d "$1/podman/bin" ] || cp "$1"/podman/bin/* /usr/bin
# The user may have no access to TOOLS, so the test never has it.
for name in apptainer singularity; do mkdir "$W/$name" && mount --bind "$1/$name" "$W/$name"; done
mount -t tmpfs none "$1"
# Both runtimes share /tmp, so a home there would hide a missing mount.
mkdir /var/alice && mount --bind "$W/home" /var/alice && cd /var/alice || exit
sed -i "s|$W/home|/var/alice|" /etc/passwd
as_user() { HOME=/var/alice USER=alice LOGNAME=alice setpriv --reuid 4242 --regid 4242 --clear-groups "$@"; }
mount --make-rshared /
export PATH=$PATH:$W/apptainer/bin XDG_RUNTIME_DIR=/run/alice STORAGE_DRIVER=overlay
install -d -o alice -m 700 $XDG_RUNTIME_DIR
echo alice:200000:65536 | tee /etc/subuid >/etc/subgid
printf '%s\n' '[containers]' 'netns="host"' '[engine]' 'runtime="runc"' 'events_logger="none"' 'cgroup_manager="cgroupfs"' \
  >/etc/containers/containers.conf

mkdir -p "$W"/small/{usr/bin,usr/lib,usr/lib64,etc,dev,proc,sys,var}
mkdir -m 1777 "$W"/small/{tmp,var/tmp,open}
ln -s usr/{bin,lib,lib64} "$W/small"
touch "$W"/small/etc/{passwd,group}
mkdir -m 700 "$W/small/root"
echo first >"$W/small/edition"
cp /usr/bin/busybox "$W/small/bin/"
for name in $(busybox --list); do [ "$name" = busybox ] || ln -s busybox "$W/small/bin/$name"; done

cp -a "$W/small" "$W/python"
library=$(python3 -c 'import os; print(os.path.dirname(os.__file__))')
{ echo /usr/bin/python3 "$library" && ldd /usr/bin/python3 "$library"/lib-dynload/*.so | grep -o '/[^ ]* '; } | sort -u |
  xargs tar -ch --hard-dereference --exclude=test --exclude='config-*' 2>/dev/null | tar -xC "$W/python" --keep-directory-symlink

for name in small python; do
  tar -cC "$W/$name" . | as_user podman import -q -c USER=65532 -c 'ENTRYPOINT=["/bin/false"]' -c ENV=OWN=image - "localhost/$name:1" >/dev/null
done
tar -cC "$W/small" . | as_user podman import -q -c ENV=PATH=/root/bin:/bin - localhost/closed:1 >/dev/null
rmdir "$W/small/root"
as_user podman save -q --format oci-archive -o small.tar localhost/small:1
as_user apptainer -s build small.sif oci-archive:small.tar >/dev/null
mv small.tar small.sif "$W"
as_user "${@:2}"
