#!/bin/bash
# Tests fleets on a real Kubernetes with sidecars, limits and a broken node. It runs inside kubernetes.sh.
# shellcheck disable=SC2317,SC2016  # "check" calls the functions, and the tasks expand their variables
set -euo pipefail
name=kubernetes awkward=sites
# shellcheck source=tests/schedulers/verbs.sh
. "$(dirname "$0")/verbs.sh"
# shellcheck source=tests/schedulers/kubernetes_jobs.sh
. "$(dirname "$0")/kubernetes_jobs.sh"
cd
image=image=localhost/fanmill:local
trap '[ $? = 0 ] || { tail -n 20 "$FANMILL_STATE"/log/{allocate,job-}*; fanmill down --now; }' EXIT
up() { fanmill up --scheduler kubernetes --slots 1 "$@"; }
run() { timeout 120 fanmill submit --wait --scratch "${@:2}" sh -c "$1" ::: 1; }
down() { fanmill down --now && within 90 prints "" all_jobs; }

test_sidecar() {
  cat >sidecar <<'END'
spec:
  securityContext: {runAsUser: 1000620000, runAsGroup: null}
  containers:
  - {name: mesh, image: localhost/busybox:local, command: [sh, -c, 'echo noise; trap exit TERM; sleep 6000 & wait'],
     securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}
END
  up --max-workers 1 --idle-timeout 2s -- "$image" container=localhost/busybox:local patch=sidecar
  pod=$(run 'echo $FANMILL_JOB_ID')
  check "a pod with a sidecar ends with its worker" within 90 prints "" all_jobs
  check "its log is the worker's" prints event=left grep -Eo 'event=left|noise' <(fanmill logs --host "$pod")
  check "the next pod has a user's name and shared memory" \
    prints 'fanmill fanmill' run 'dd if=/dev/zero of=/dev/shm/a bs=1M count=100 && echo $USER $LOGNAME'

  batch=$(fanmill submit --cwd / sh -c 'echo $FANMILL_JOB_ID >&2; until [ -e ~/go ]; do sleep 0.1; done; sleep 7; echo $FANMILL_ATTEMPT' ::: 1)
  within 90 shows ^fanmill- fanmill logs "$batch.1"
  pod=$(fanmill logs "$batch.1" 2>&1 | grep ^fanmill-)
  kubectl delete pod --wait=false "$pod"
  within 30 shows draining fanmill status
  kubectl exec -c worker "$pod" -- touch go
  check "a task of a deleted pod may take longer than 5 s to end" prints 1 timeout 90 fanmill results "$batch"
  down
}

test_limits() {
  kubectl create -f - <<'END'
{"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "site"},
 "spec": {"limits": [{"type": "Container", "default": {"ephemeral-storage": "100Mi"}, "maxLimitRequestRatio": {"memory": 1.2}}]}}
END
  up --max-workers 1 -- "$image"
  check "a small task passes a limit on the ratio of memory" prints ok run 'echo ok' --memory 200M
  for file in data{1..20}; do head -c 8M /dev/urandom >"$file"; done
  timeout 120 fanmill submit --wait --send {} sh -c 'du -sm /var/tmp' ::: data* >sizes
  check "the cache stays below the pod's disk limit" awk '$1 < 60 { n++ } END { exit n != 20 }' sizes
  fanmill submit --cwd / sh -c 'dd if=/dev/zero of=$HOME/large bs=1M count=120; sleep 6000' ::: 1
  check "status names a full disk" within 180 shows 'failed.*Evicted.*ephemeral' fanmill status
  down
  kubectl delete limitrange site
}

test_quota() {
  kubectl create quota site --hard pods=3
  within 30 shows 0/3 kubectl get quota site
  fills_limit 3 'exceeded quota: site' -- "$image"
  kubectl delete quota site
}

# The node "dead" has no kubelet, so a deleted pod stays there.
test_dead_node() {
  kubectl create -f - <<<'{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "dead"}}'
  echo 'spec: {nodeName: dead}' >node
  up --max-workers 3 -- "$image" patch=node
  fanmill submit --cwd / --expect 10m sleep ::: 6001 6002
  within 60 shows pod/ all_jobs
  pod=$(all_jobs)
  echo 'spec: {}' >node
  kubectl delete --wait=false "$pod"
  check "a pod on a dead node does not stop the fleet" within 150 has_workers 2
  kubectl delete --force "$pod" node/dead
  down
}

for site in sidecar limits quota dead_node; do
  export FANMILL_STATE=$HOME/site-$site
  "test_$site"
done
exit $failed
