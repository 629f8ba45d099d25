#!/bin/sh
# Packs a folder as an OCI image of one layer. Equal folders give equal bytes.
#   pack.sh FOLDER NAME CONFIG FILE.tar    CONFIG is a JSON object with fields such as User and Cmd
set -eu
folder=$1 name=$2 settings=$3 file=$4
export LC_ALL=C
unset TAR_OPTIONS
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/blobs/sha256"

archive() { tar -c --format=gnu --sort=name --owner=0 --group=0 --numeric-owner --mtime=@1 "$@"; }
digest() { sha256sum <"$work/$1" | cut -c -64; }

# store FILE TYPE: turns the file into a blob. Sets $blob to its path, and $fields to those of its descriptor.
store() {
  blob=blobs/sha256/$(digest "$1")
  mv "$work/$1" "$work/$blob"
  fields=$(printf '"mediaType": "application/vnd.oci.image.%s", "digest": "sha256:%s", "size": %s' \
    "$2" "${blob##*/}" "$(wc -c <"$work/$blob")")
}

case $(uname -m) in
  x86_64) architecture=amd64 ;;
  aarch64) architecture=arm64 ;;
  *) architecture=$(uname -m) ;;
esac

archive -f "$work/layer" -C "$folder" .
cat >"$work/config" <<END
{"architecture": "$architecture", "os": "linux", "config": $settings, "history": [{"created": "1970-01-01T00:00:01Z", "created_by": "pack.sh"}],
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(digest layer)"]}}
END
# This program writes smaller files than gzip, in the same format.
libdeflate-gzip -10 <"$work/layer" >"$work/layer.gz"
store layer.gz layer.v1.tar+gzip
layer_blob=$blob layer_fields=$fields
store config config.v1+json
# Older versions of `docker load` read only this file.
cat >"$work/manifest.json" <<END
[{"Config": "$blob", "RepoTags": ["$name"], "Layers": ["$layer_blob"]}]
END
cat >"$work/manifest" <<END
{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
 "config": {$fields}, "layers": [{$layer_fields}]}
END
store manifest manifest.v1+json
cat >"$work/index.json" <<END
{"schemaVersion": 2, "manifests": [{$fields,
 "annotations": {"io.containerd.image.name": "$name", "org.opencontainers.image.ref.name": "$name"}}]}
END
echo '{"imageLayoutVersion": "1.0.0"}' >"$work/oci-layout"
archive --mode=u=rwX,go=rX,a-s -C "$work" blobs index.json manifest.json oci-layout >"$file"
