# shellcheck shell=bash
# The tests of docs/LAPTOP.md source this file, as the ordinary user of tests/schedulers/isolate.sh, with minio and rclone in PATH.
# It starts a store, and writes store.env and the guide's project. Two further stages wait for `open_gate`, and then merge.
# shellcheck source=tests/schedulers/checks.sh
. "$(dirname "${BASH_SOURCE[0]}")/../schedulers/checks.sh"
guide=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../docs" && pwd)/LAPTOP.md
unset "${!AWS_@}" "${!RCLONE_@}"
export AWS_EC2_METADATA_DISABLED=true AWS_ENDPOINT_URL=http://10.99.0.1:9000

# block LANGUAGE N: prints that block of the guide.
block() { awk -v start="\`\`\`$1" -v n="$2" '/^```/ { is_inside = $0 == start && ++seen == n; next } is_inside' "$guide"; }
in_store() {
  AWS_ACCESS_KEY_ID=alice AWS_SECRET_ACCESS_KEY=$secret rclone -q --s3-env-auth --s3-provider Other --s3-endpoint "$AWS_ENDPOINT_URL" "$@"
}
# Each start has a new secret.
start_store() {
  secret=hush$RANDOM$RANDOM$RANDOM-secret
  { env | grep ^AWS_ && printf '%s\n' AWS_ACCESS_KEY_ID=alice "AWS_SECRET_ACCESS_KEY=$secret"; } >store.env
  MINIO_ROOT_USER=alice MINIO_ROOT_PASSWORD=$secret MINIO_UPDATE=off MINIO_BROWSER=off \
    minio server --quiet --address 10.99.0.1:9000 objects >minio.log 2>&1 &
  store=$!
  within 120 in_store mkdir :s3:lab
}
change_secret() {
  kill "$store"
  wait "$store" || :
  start_store
}
open_gate() { touch gate/open; }
runs_of() { grep -c "url:/$1" gate.log; }
is_merged() { prints "$(seq 3)" in_store cat :s3:lab/out/all; }

mkdir project gate in
start_store
for n in 1 2 3; do seq $n >in/$n.txt; done
in_store copy in :s3:lab/in
touch gate/held
busybox httpd -fvv -p 10.99.0.1:5801 -h gate 2>gate.log &
{ block toml 1 && cat <<'END'; } >project/pipeline.toml

[[stage]]
name = "hold"
send = "out/*.txt"
run = "wget -q http://10.99.0.1:5801/held; until wget -q http://10.99.0.1:5801/open 2>&-; do sleep 0.2; done; cat out/*.txt > out/held"
return = "out/held"

[[stage]]
name = "merge"
send = "out/held"
run = "sort out/held > out/all; env > seen; ! grep SECRET seen"
return = "out/all"
END
