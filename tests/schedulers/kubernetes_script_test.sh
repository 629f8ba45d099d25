#!/bin/bash
# Tests the scheduler script for Kubernetes with a kubectl that replays outputs of version 1.34, with shorter names and messages.
# shellcheck disable=SC2317,SC2016  # "check" calls the functions, and the awkward words stay text
set -euo pipefail
HOME=$(mktemp -d)
trap 'rm -rf "$HOME"' EXIT
name=kubernetes awkward='a, "b" $(c)=d'
# shellcheck source=tests/schedulers/verbs.sh
. "$(dirname "$0")/verbs.sh"
cd
unset KUBERNETES_SERVICE_HOST FANMILL_KUBE_{CONTEXT,NAMESPACE}
stop_clock
export HOME PATH=$HOME:$PATH

# This kubectl fails if its words contain $REFUSE.
cat >kubectl <<'END'
#!/bin/sh
{ printf '[%s]' "$@" && echo; } >>calls
case $* in
  *"${REFUSE:-no refusal}"*) echo 'Error from server (Forbidden)' >&2 && exit 1 ;;
  *'config view'*) printf 'my context\tlab\thttps://api.example:6443' ;;
  *'get nodes'*) printf '%s\n' '8 24670948Ki 1 10.99.0.1' '15900m 4Gi 0 10.99.0.2' ;;
  *'get pods'*) cat listing ;;
  *apply*) cat >secret ;;
  *patch*) cat && echo patched ;;
  *dry-run=server*) cat >pods ;;
  *create*-f*) [ -z "$ADMIT" ] || exec sed -n 's/^kind: Pod/job some/p'
    cat >pods && echo 'job first' && echo 'exceeded quota' >&2 && exit 1 ;;
esac
END
chmod +x kubectl
cat >listing <<'END'
why Unschedulable 0 "0/1 nodes are available: persistentvolumeclaim \"none\" not found. not found"
pod volume Pending -
why Error 3 ""
pod error Failed head
why PodInitializing 0 ""
why ImagePullBackOff 0 "Back-off pulling image \"localhost/none:1\""
pod image Pending head 2001-01-01T00:00:00Z
why Completed 0 ""
why StartError 128 "unable to start container process: exec: \"/bin/sh\": stat /bin/sh: no such file or directory: unknown"
pod shell Failed head
why ContainerCreating 0 ""
pod new Pending head
why DeadlineExceeded 0 "Pod was active on the node longer than the specified deadline"
why Error 143 ""
pod late Failed head
why OOMKilled 137 ""
pod greedy Failed head
why Unschedulable 0 "0/1 nodes are available: 1 Insufficient nvidia.com/gpu. no new claims to deallocate, preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod."
pod queued Pending -
why Unschedulable 0 "0/1 nodes are available: 1 Insufficient cpu, 1 Insufficient memory. no new claims to deallocate, preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling."
pod huge Pending -
pod busy Running head
why Completed 0 ""
why Completed 0 ""
pod idle Succeeded head
pod leaving Deleted head
END
lacks() { ! grep -F -- "$@"; }

verb list >listed
check "each pod has its state" prints "volume:waiting error:ended image:failed shell:failed new:waiting late:ended \
greedy:failed queued:waiting huge:waiting busy:running idle:ended leaving:ending " awk '$1 == "job" { printf "%s:%s ", $2, $3 }' listed
check "a pod that waits its turn has no problem" prints "volume:request image:job_failed shell:job_failed greedy:job_failed huge:request " \
  awk '$1 == "problem" && /\t./ { printf "%s:%s ", $2, $3 }' listed
for line in 'idle ended head' 'error ended head exit code 3' 'greedy failed head OOMKilled' \
  'image failed head ImagePullBackOff: Back-off pulling image "localhost/none:1"' \
  'queued waiting - Unschedulable: 0/1 nodes are available: 1 Insufficient nvidia.com/gpu'; do
  check "list prints: $line" grep -qxF "job $line" listed
done

# state_of FACT...: lists a pod with these lines of kubectl.
state_of() (mkdir -p one && cd one && printf '%s\n' "$@" >listing && verb list | sed '$d' | paste -s)
check "a new pod may still get its image" exits 0 '^job a waiting n ErrImagePull.*problem a job_failed .*check image=' \
  state_of 'why ErrImagePull 0 "timeout"' 'pod a Pending n 2999-01-01T00:00:00Z'
check "an invalid image fails at once" exits 0 '^job a failed' state_of 'why InvalidImageName 0 ""' 'pod a Pending n 2999-01-01T00:00:00Z'
check "a job ends with its worker" prints 'job a ended n' state_of 'why Completed 0 ""' 'worker Succeeded' 'pod a Running n'
check "it also fails with it" exits 0 '^job a failed n OOMKilled' state_of 'why OOMKilled 137 ""' 'worker Failed' 'pod a Running n'
check "a sidecar cannot fail it" prints 'job a running n' state_of 'worker Running' 'why OOMKilled 137 ""' 'pod a Pending n'
check "a full disk has its own cure" exits 0 '^job a failed n Evicted: .*more ephemeral-storage' \
  state_of 'why Evicted 0 "Pod ephemeral local storage usage exceeds"' 'why Error 137 ""' 'worker Failed' 'pod a Failed n'
check "explain has the place, and no token" \
  prints "explain kubectl --kubeconfig=/k '--context=it'\\''s \$mine' --namespace=lab describe pod {}" \
  grep ^explain <(FANMILL_KUBE_CONTEXT="it's \$mine" FANMILL_KUBE_NAMESPACE=lab verb list --token=t --kubeconfig /k)
REFUSE=pods check "a failed query fails list" exits 1 Forbidden verb list

check "check prints the place and the nodes" prints "untimed
place FANMILL_KUBE_CONTEXT=my context
place FANMILL_KUBE_NAMESPACE=lab
node 10.99.0.1
node 10.99.0.2" verb CPUS=15 MIB=4096 check image=a
check "no node has that many CPUs" exits 1 'no node can hold' verb CPUS=16 MIB=1 check image=a
check "no node has that much memory" exits 1 'no node can hold' verb CPUS=9 MIB=4097 check image=a
check "no node has that many GPUs" exits 1 'no node can hold' verb GPUS=2 check image=a
REFUSE=nodes check "the API server stands in for hidden nodes" exits 0 '^node api.example$' verb check image=a
REFUSE='=server' check "a refused pod is a notice" exits 1 Forbidden verb check image=a
REFUSE=typo check "a wrong word is wrong usage" exits 2 'words behind --' verb check image=a typo
REFUSE='patch' check "so is a wrong patch" exits 2 patch=file verb check image=a patch=file
check "so is a second patch" exits 2 twice verb check image=a patch=a patch=b
check "so is no image" exits 2 image= verb check
for option in image container secret; do
  check "$option= takes only a name" exits 2 'invalid name' verb check image=a "$option=a', b: 'c"
done

echo hidden >"$FANMILL_FLEET_FOLDER/key"
check "a quota may admit some pods" exits 0 '^job first$' verb COUNT=3 CPUS=2 GPUS=1 submit image=a "patch=$awkward"
check "each pod has the patch" prints 3 grep -cx patched pods
check "each has the limits" prints 3 grep -cF 'cpu: 2, memory: 2048Mi, nvidia.com/gpu: 1' pods
check "none has an init container" prints 3 grep -cF 'initContainers: []' pods
check "the Secret has the key" grep -qF "$(base64 <<<hidden)" secret
check "no pod or command line has it" lacks "hidden"$'\n'"$(base64 <<<hidden)" pods calls
echo A=hush >"$awkward/env"
echo "$HOME/$awkward/env" >"$FANMILL_FLEET_FOLDER/remote-env.path"
verb renew image=a
check "renew puts the file of --remote-env into the Secret" grep -qF "\"remote-env\": \"$(base64 <<<A=hush)" secret
check "it leaves the Secret of secret= alone" exits 2 'entry remote-env' verb renew image=a secret=mine
check "one call submits many pods" prints 45 grep -c ^job <(ADMIT=1 verb COUNT=45 submit image=a)
check "a slow cluster gets fewer" prints 40 grep -c ^job <(ADMIT=1 TICK=6 verb COUNT=1000 submit image=a)
check "a refusal ends the call" prints first ids COUNT=1000 SECONDS=300 submit image=a
check "the deadline leaves time for the start" grep -q 'activeDeadlineSeconds: 1200$' pods
REFUSE=create check "a refusal of all pods fails submit" exits 1 Forbidden verb submit image=a
REFUSE=apply check "so does a refused Secret" exits 1 Forbidden verb submit image=a
REFUSE=apply check "secret= needs no right to Secrets" exits 0 '^job' verb submit image=a secret=mine
REFUSE=delete check "close keeps that Secret" verb close secret=mine

FANMILL_KUBE_CONTEXT='my context' FANMILL_KUBE_NAMESPACE=lab FANMILL_ONLY_WAITING=1 verb 'IDS=busy queued' cancel image=a --as "$awkward"
check "cancel uses the place and the user's words, and spares a started pod" \
  prints "[--context=my context][--namespace=lab][--as][$awkward][delete][pod][--wait=false][--ignore-not-found][queued]" tail -n 1 calls
check "an unknown verb does nothing" prints "" verb future
exit $failed
