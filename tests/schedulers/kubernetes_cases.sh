#!/bin/bash
# Tests the scheduler script and its options on a real Kubernetes, with the servers outside. It runs inside kubernetes.sh.
# shellcheck disable=SC2317,SC2016  # "check" calls the functions, and the tasks expand their variables
set -euo pipefail
name=kubernetes awkward='a, "b" $(c)=d'
# shellcheck source=tests/schedulers/verbs.sh
. "$(dirname "$0")/verbs.sh"
# shellcheck source=tests/schedulers/kubernetes_jobs.sh
. "$(dirname "$0")/kubernetes_jobs.sh"
cd
image=image=localhost/fanmill:local
job() { echo "$1" >"$FANMILL_JOB_SCRIPT" && ids "${@:2}"; }
endless='trap exit TERM; sleep 600 & wait'

echo old >"$FANMILL_FLEET_FOLDER/key"
kubectl taint node head nvidia.com/gpu=present:NoSchedule
running=$(job "$endless" GPUS=1 submit $image)
check "a pod gets the GPU of a tainted node" is_listed "^job $running running head$"
kubectl taint node head nvidia.com/gpu-
echo new >"$FANMILL_FLEET_FOLDER/key"
keyed=$(job 'cat "$3"; exit 3' submit $image)
queued=$(job "$endless" GPUS=1 submit $image)
echo 'spec: {activeDeadlineSeconds: 2}' >deadline
timed=$(job "$endless" submit $image patch=deadline)
greedy=$(job 'sleep 1; exec tail /dev/zero' MIB=40 submit $image)
modest=$(job 'dd if=/dev/zero of=/dev/null bs=500M count=1' MIB=306 submit $image)
shellless=$(job true submit $image container=localhost/kubectl:local)
check "an ended pod shows its exit code" is_listed "^job $keyed ended head exit code 3$"
check "a stale Secret is replaced" prints new verb "IDS=$keyed" log
check "the Secret has no annotation" prints "" kubectl get secrets -o 'jsonpath={..annotations}'
check "the time limit ends a pod" is_listed "^job $timed ended head DeadlineExceeded"
check "a pod fails without enough memory" is_listed "^job $greedy failed head OOMKilled"
check "a pod fails without a shell" is_listed "^job $shellless failed head StartError.*/bin/sh"
check "a small pod has room for a task that declares no memory" is_listed "^job $modest ended head$"
keyless=$(job true submit $image secret=wrong)
check "explain names a missing Secret" within 60 shows 'secret "wrong" not found' explain "$keyless"
check "a pod waits for the GPU" is_listed "^job $queued waiting - .*Insufficient nvidia.com/gpu$"
check "that is no problem" prints "" sed -n "/^problem $queued/p" <(verb list)
cancel_waiting "$running" "$queued"
check "a started pod is spared" is_listed "^job $running running"
verb "IDS=$(ids list) gone" cancel
verb close

export FANMILL_STATE=$HOME/cases
trap '[ $? = 0 ] || { tail -n 20 "$FANMILL_STATE"/log/{allocate,job-}*; fanmill down --now; }' EXIT
up() { fanmill up --scheduler kubernetes --slots 1 --max-workers 3 -- "$@"; }
run() { timeout 90 fanmill submit --wait "$@"; }
check "up needs an image" exits 2 image= up
check "up refuses an unknown word" exits 2 contaner up $image contaner=x

up image=localhost/missing:1 -n lab
fanmill submit --cwd / true ::: 1
check "status names a missing image" within 60 shows 'Image.*localhost/missing:1' fanmill status
check "the doctor names the cure" within 60 shows 'check image=' fanmill doctor
up $image -n lab
check "the right image replaces that pod" timeout 90 fanmill wait last
fanmill down --now
check "no failed pod remains" within 60 prints "" all_jobs

FANMILL_STATE=$HOME/guest
kubectl create quota small -n lab --hard pods=1,limits.cpu=4,limits.memory=8Gi
echo 'spec: {containers: [{name: worker, env: [{name: SITE, value: patched}]}]}' >"$awkward/patch"
kubectl config use-context guest
up $image container=localhost/busybox:local "patch=$awkward/patch"
kubectl config use-context admin
check "a user of one namespace runs a task in another image, with a patch" \
  prints patched run --cwd / sh -c '[ ! -e /etc/nsswitch.conf ] && touch ~/file && echo $SITE' ::: 1
check "the pod is in the namespace of up" exits 0 pod/fanmill- kubectl get pods -n lab -o name
check "up refuses another namespace meanwhile" exits 2 . up $image
check "a task in a folder that pods lack names the cure" exits 1 --cwd run echo ::: 1
echo content >input
run --send {} --return {}.copy cp {} {}.copy ::: input
check "files travel from and to that folder" prints content cat input.copy
fanmill submit --cwd / --expect 10m sleep ::: 600 600 600
check "status names the quota" within 60 shows 'exceeded quota: small' fanmill status
check "the cluster stops" fanmill down --now
check "no pod remains" within 60 prints "" all_jobs
check "no Secret remains" prints "" leftovers
exit $failed
