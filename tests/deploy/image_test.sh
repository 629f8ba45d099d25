#!/bin/sh
# Checks the structure of the OCI image, and uses its files as the image's user. Exits with 77 (skipped) without root.
#   image_test.sh FILE-oci.tar
set -eu
here=$(cd "$(dirname "$0")" && pwd)
image=$(realpath "${1:?name the image that ./package has written}")
# shellcheck source=tests/deploy/system.sh
. "$here/system.sh"
[ "$(wc -c <"$image")" -le $((25 << 20)) ] || { echo "FAILED: $image is larger than 25 MiB"; exit 1; }

umask 022
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
trap 'exit 130' HUP INT TERM
cd "$work"
tar -xf "$image"
python3 - <<'END'
import gzip, hashlib, json, pathlib, tarfile

def digest(data):
    return "sha256:" + hashlib.sha256(data).hexdigest()

def read(descriptor):
    data = pathlib.Path("blobs", *descriptor["digest"].split(":")).read_bytes()
    assert (digest(data), len(data)) == (descriptor["digest"], descriptor["size"]), descriptor
    return data

manifest = json.loads(read(*json.load(open("index.json"))["manifests"]))
config = json.loads(read(manifest["config"]))
layer = gzip.decompress(read(*manifest["layers"]))
assert config["rootfs"]["diff_ids"] == [digest(layer)]
assert len(config["history"]) == 1, "podman build needs an entry for each layer"
assert config["config"]["User"] == "65532:65532"
pathlib.Path("layer").write_bytes(layer)
pathlib.Path("variables").write_text(" ".join(config["config"]["Env"]))
assert {(file.uid, file.gid, file.mtime) for file in tarfile.open("layer")} == {(0, 0, 1)}
print("ok: the digests match, and no file shows the time or the user of the build")
END

mkdir -p root/mnt
tar -xpf layer -C root
install "$here/user_checks.sh" /usr/bin/printf root
cat >root/checks <<'END'
. /user_checks.sh
check "the user is not root" 65532 id -u
check "tasks run" "task 2" fanmill run echo task ::: 1 2
for role in controller ventilator sink worker relay; do check "the $role starts" fanmill fanmill-$role --version; done
check "a foreign program finds glibc" found /usr/bin/env /printf found
licences=/opt/fanmill/share/doc/fanmill/licences
check "the licences are there" "" ls $licences/../LICENSE $licences/busybox-static $licences/libc6 $licences/common-licenses/GPL-2
check "the source of busybox is named" "source is busybox" cat $licences/README
check "the manifests are there" "" ls /opt/fanmill/share/fanmill/deploy/kubernetes/fanmill.yaml
END
enter --offline "$work/root" timeout 60 su - fanmill -c "env $(cat variables) sh -eu /checks" </dev/null
