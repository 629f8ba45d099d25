#!/bin/bash
# Runs the recipe for Kubernetes of docs/LAPTOP.md with MinIO, and then pods of fanmill up. It runs inside kubernetes.sh.
# shellcheck disable=SC2317  # "check" calls the functions
set -euo pipefail
mkdir ~/laptop
ln -s "$(cd "$(dirname "$0")/../../deploy" && pwd)" ~/laptop
cd ~/laptop
# shellcheck source=tests/objects/laptop_guide.sh
. "$(dirname "$0")/laptop_guide.sh"
trap '[ $? = 0 ] || { set +e; kubectl get pods; pipeline status; kubectl logs -l app --all-containers --prefix; }; kill $(jobs -p)' EXIT

follow() { IMAGE=localhost/fanmill:local timeout 300 bash -ec "$(block sh "$1" | sed 's|REGISTRY/rclone:VERSION|localhost/rclone:local|')"; }
in_driver() { kubectl exec fanmill-0 -c driver -- "$@"; }
pipeline() { in_driver fanmill pipeline "$@" /state/projects/project/pipeline.toml; }
driver() { pipeline status --json | sed -En 's/.*"pid": *([1-9][0-9]*).*/\1/p' | grep .; }

fanmill keygen cluster.key
kubectl create secret generic fanmill --from-file key=cluster.key
kubectl apply -f deploy/kubernetes/fanmill.yaml
kubectl set env deployment/fanmill-worker AWS_EC2_METADATA_DISABLED=true
kubectl rollout status statefulset/fanmill --timeout 120s
follow 3
kubectl apply -f deploy/kubernetes/fanmill.yaml
kubectl rollout status statefulset/fanmill --timeout 120s
follow 4
within 120 prints 1 runs_of held
first=$(driver)
in_driver kill -9 "$first"
within 30 in_driver test ! -e "/proc/$first"
check "a killed driver starts again" within 60 driver
kubectl delete pod fanmill-0
open_gate
check "the pipeline ends after a restart of the pod" within 180 is_merged
check "it has succeeded" pipeline wait
check "the running task was not repeated" prints 1 runs_of held
check "the volume lacks the secret" exits 1 'exit code 1' in_driver grep -rl "$secret" /state
{ kubectl get all,events -o yaml && kubectl logs -l app --all-containers --tail -1; } >stored
check "no object or log has it" exits 1 ^0 grep -c "$secret" stored
kubectl delete -f deploy/kubernetes/fanmill.yaml
kubectl delete secret/fanmill pvc/state-fanmill-0

export FANMILL_STATE=$PWD/state
upload() { timeout 120 fanmill submit --wait --remote out=s3://lab/pods --return 'out/{}' touch 'out/{}' ::: "$1"; }
echo 'spec: {containers: [{name: worker, env: [{name: AWS_EC2_METADATA_DISABLED, value: "true"}]}]}' >pod.yaml
fanmill up --remote-env store.env --scheduler kubernetes --max-workers 1 -- \
  image=localhost/fanmill:local container=localhost/busybox:local patch=pod.yaml
check "a pod with only busybox reaches the store" upload first
pod=$(kubectl get pods -l fanmill-fleet -o name)
change_secret
fanmill up
kubectl annotate "$pod" sync=now # The kubelet then renews the volume at once.
check "the running pod gets a new key" within 180 kubectl exec "$pod" -c worker -- grep -q "$secret" /fanmill/secret/remote-env
check "it uses that key" upload second
fanmill down
check "no Secret remains" prints "" kubectl get secrets -o name
exit $failed
