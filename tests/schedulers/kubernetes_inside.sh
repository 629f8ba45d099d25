#!/bin/bash
# Tests the manifests of deploy/kubernetes/, with a client behind a port-forward. It runs inside kubernetes.sh.
# shellcheck disable=SC2317,SC2016  # "check" calls the functions, and the tasks expand their variables
set -euo pipefail
# shellcheck source=tests/schedulers/checks.sh
. "$(dirname "$0")/checks.sh"
manifests=$(cd "$(dirname "$0")/../../deploy/kubernetes" && pwd)
cd
trap '[ $? = 0 ] || { kubectl get pods; kubectl logs -l app --all-containers --prefix; }' EXIT

pods() { kubectl get pods -l "$1" -o 'jsonpath={range .items[*]}{.metadata.name}{"\n"}{end}'; }
count_workers() { fanmill status | grep -c '^worker .* ready '; }
in_allocator() { kubectl exec fanmill-allocator-0 -- fanmill "$@"; }
results_of() { within 180 fanmill wait "$1" --timeout 20s >&2 && fanmill results "$1" 2>/dev/null | sort -n; }
has_started() { within 90 shows ^started fanmill logs "$1"; }
# held_tasks VALUE...: submits tasks that wait for `release POD`, and then print their attempt.
held_tasks() {
  fanmill submit --cwd / --expect 10m sh -c 'echo started >&2; until rm ~/go 2>&-; do sleep 0.1; done; echo $FANMILL_ATTEMPT' ::: "$@"
}
release() { kubectl exec "$1" -- touch go; }

fanmill keygen cluster.key
kubectl create secret generic fanmill --from-file key=cluster.key
kubectl apply -f "$manifests/fanmill.yaml"
kubectl rollout status statefulset/fanmill --timeout 120s
while sleep 1; do kubectl port-forward fanmill-0 {22000..22006} || :; done >forward.log 2>&1 &
export FANMILL_CONTROLLER=127.0.0.1:22000 FANMILL_KEY=$PWD/cluster.key
check "a client outside sees the worker" within 90 prints 1 count_workers
echo content >input
timeout 90 fanmill submit --wait --send {} --return {}.back cp {} {}.back ::: input
check "files pass the port-forward" prints content cat input.back
check "the worker has shared memory" timeout 90 fanmill submit --wait --scratch dd if=/dev/zero of={} bs=1M count=100 ::: /dev/shm/a

batch=$(held_tasks 1)
has_started "$batch.1"
worker=$(pods app=fanmill-worker)
kubectl create --raw "/api/v1/namespaces/default/pods/$worker/eviction" -f - <<END
{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "$worker"}}
END
check "an evicted worker drains" within 30 shows "$worker.*draining|draining.*$worker" fanmill status
release "$worker"
check "its task ends in the first attempt" prints 1 results_of "$batch"
check "its pod ends" kubectl wait --for delete "pod/$worker" --timeout 40s

kubectl scale deployment/fanmill-worker --replicas 3
check "the Deployment grows" within 90 prints 3 count_workers
seq 1000 | timeout 300 fanmill submit --wait --cwd / sh -c 'sleep 0.05; echo $0' >followed &
client=$!
within 90 awk 'END { exit NR < 100 }' followed
kubectl delete pod fanmill-0
check "the servers' pod is deleted during the batch" test "$(wc -l <followed)" -lt 1000
check "the waiting client succeeds" wait $client
check "it has printed 1,000 results, each once" prints "$(seq 1000)" sort -n followed
check "the sink has the same" prints "$(seq 1000)" results_of last
check "the doctor finds no problem" within 60 kubectl exec fanmill-0 -- fanmill doctor

kubectl scale deployment/fanmill-worker --replicas 0
kubectl apply -f "$manifests"
check "the allocator waits for tasks" within 120 shows "no tasks are waiting" in_allocator status
check "the Deployment stays empty" within 90 prints "" pods app=fanmill-worker
check "the allocator cannot read Secrets" exits 1 Forbidden kubectl exec fanmill-allocator-0 -- kubectl get secret fanmill
# A shorter idle time keeps the test short.
sed 's/--idle-timeout 60s/--idle-timeout 3s/; s/--max-workers 10/--max-workers 2/' "$manifests/allocator.yaml" | kubectl apply -f -
kubectl rollout status statefulset/fanmill-allocator --timeout 120s
batch=$(held_tasks 1 2)
for task in 1 2; do check "a pod comes for task $task" has_started "$batch.$task"; done
workers=$(pods fanmill-fleet)
kubectl delete pod fanmill-allocator-0
check "the next allocator knows the pods" within 120 shows '"2 workers' kubectl logs fanmill-allocator-0
check "they stay" prints "$workers" pods fanmill-fleet
for worker in $workers; do release "$worker"; done
check "their tasks end in the first attempt" prints $'1\n1' results_of "$batch"
check "the cluster shrinks to zero" within 90 prints "" pods fanmill-fleet
check "the log of a pod stays" shows event=started in_allocator logs "$worker"
check "the allocator's doctor finds no problem" within 30 in_allocator doctor

kubectl delete pod fanmill-0
within 120 fanmill status
batch=$(held_tasks 1)
check "the cluster grows again after a restart of the servers" has_started "$batch.1"
{ kubectl get all,events -o yaml && kubectl logs -l app --all-containers --tail -1; } >stored
check "no object or log has the key" exits 1 ^0 grep -cFf <(tail -n 1 cluster.key) stored
kubectl delete -f "$manifests"
check "no pod remains after kubectl delete" within 90 prints "" kubectl get pods -o name
check "only the servers' volume stays" within 30 prints persistentvolumeclaim/state-fanmill-0 kubectl get pvc -o name
kubectl delete secret/fanmill pvc/state-fanmill-0
exit $failed
