#!/bin/bash
# Installs rclone and an S3 server from conda-forge, and runs the tests of this folder with them, as an ordinary user
# and without a route to the outside. Exits with 77 (skipped) where that is not possible.
#   real.sh minio-server|seaweedfs BUILD_DIR ['FILE_test.py [TEST]'...]
root=$(cd "$(dirname "$0")/../.." && pwd)
[[ $# -ge 2 && $1 =~ ^(minio-server|seaweedfs)$ ]] || { sed -n '2,/^root/s/^# //p' "$0" >&2 && exit 2; }
# shellcheck source=tests/schedulers/isolate.sh
. "$root/tests/schedulers/isolate.sh"
build=$(realpath "$2")
tools=$root/build-tools/objects

program=minio
[ "$1" = minio-server ] || program=weed
fetch "$tools" rclone rclone
fetch "$tools" "$1" $program
isolate "$@"

# The ordinary user may have no access to the clone. A /tmp in memory keeps the server's files and sockets private.
mkdir -p /run/{bin,tools,tests}
cp "$build"/bin/fanmill{,-controller,-ventilator,-sink,-worker,-relay} /run/bin
cp "$tools/rclone/bin/rclone" "$tools/$1/bin/$program" /run/tools
cp -r "$root"/tests/{objects,run,support} /run/tests
chmod -R a+rX /run
mount -t tmpfs none /tmp
install -d -o alice "$W/home" "$W/data"
cd "$W/data"

unset "${!AWS_@}" "${!MINIO_@}" "${!RCLONE_@}"
export AWS_EC2_METADATA_DISABLED=true FANMILL_BUILD=/run TEST_RCLONE=/run/tools/rclone TEST_S3_SERVER=127.0.0.1:8333
key=key-of-the-tests secret=secret-of-the-tests
case $program in
  minio)
    as_user env MINIO_ROOT_USER=$key MINIO_ROOT_PASSWORD=$secret MINIO_{BROWSER,UPDATE}=off \
      /run/tools/minio server --address $TEST_S3_SERVER "$PWD"
    ;;
  weed)
    as_user env AWS_ACCESS_KEY_ID=$key AWS_SECRET_ACCESS_KEY=$secret /run/tools/weed server -s3 -ip 127.0.0.1 \
      -dir "$PWD" -volume.max 40 -master.volumeSizeLimitMB 100 -master.peers none -master.telemetry=false
    ;;
esac >"$W/server.log" 2>&1 &
cd /run/tests/objects
within 180 python3 store.py

shift 2
[ $# -gt 0 ] || set -- *_test.py
# The tests mostly wait for the pauses of rclone.
# shellcheck disable=SC2016  # the inner shell expands the variables
printf '%s\0' "$@" | as_user xargs -0 -n 1 -P $((5 * $(nproc))) bash -c '
  output=$(timeout 900 ../run $0 2>&1) || { echo "$output"; echo "FAILED: $0"; exit 1; }
  grep "^skipped: " <<<"$output"
  echo "ok: $0 ($SECONDS s)"'
