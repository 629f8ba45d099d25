#!/bin/sh
# Fanmill's scheduler script for Kubernetes (docs/KUBERNETES.md). A job is a plain pod. Other words than these go to kubectl:
#   image=IMAGE      Fanmill's image (required)
#   container=IMAGE  the image in which the tasks run; it needs /bin/sh
#   patch=FILE       a strategic merge patch for each pod; its container is called "worker"
#   secret=NAME      an existing Secret whose entry "key" is the cluster's key. Its entry "remote-env" takes the place of --remote-env
set -eu
gpu=nvidia.com/gpu
drain_seconds=60  # for the running tasks of an evicted pod
start_seconds=900 # extends the deadline, which also counts the download of the image
pull_seconds=180  # a pod fails if its node still reports an error for the image after this time
usual_mib=$((1024 * FANMILL_JOB_CPUS)) # for tasks that declare no memory; they may also run in a pod that has requested less
mib=$((FANMILL_JOB_MIB > 0 ? FANMILL_JOB_MIB : usual_mib))

refuse() { printf '%s\n' "$1" >&2 && exit "${2:-2}"; }
verb=$1 image='' container='' patch='' secret='' && shift
for word; do
  shift
  case $word in
    image=*[!A-Za-z0-9._:/@-]* | container=*[!A-Za-z0-9._:/@-]* | secret=*[!a-z0-9.-]*) refuse "invalid name in '$word'" ;;
    image=*) image=${word#*=} ;;
    container=*) container=${word#*=} ;;
    secret=*) secret=${word#*=} ;;
    patch=*) [ -z "$patch" ] || refuse "patch= appears twice; merge the files" && patch=${word#*=} ;;
    *) set -- "$@" "$word" ;;
  esac
done
set -- kubectl ${FANMILL_KUBE_CONTEXT:+"--context=$FANMILL_KUBE_CONTEXT"} ${FANMILL_KUBE_NAMESPACE:+"--namespace=$FANMILL_KUBE_NAMESPACE"} "$@"

# Prints a pod. It copies the key, because Fanmill refuses the file of a Secret, which belongs to root.
plain_pod() {
  prepare="(umask 077; cat /fanmill/secret/key >/fanmill/job/key; echo /fanmill/secret/remote-env >/fanmill/job/remote-env.path)"
  prepare="$prepare; echo $(base64 <"$FANMILL_JOB_SCRIPT" | tr -d '\n') | base64 -d >/fanmill/job/script"
  limits="cpu: $FANMILL_JOB_CPUS, memory: $((mib > usual_mib ? mib : usual_mib))Mi" deadline=null init='' tolerations=''
  [ "$FANMILL_JOB_GPUS" = 0 ] || limits="$limits, $gpu: $FANMILL_JOB_GPUS" tolerations="{key: $gpu, operator: Exists, effect: NoSchedule}"
  [ "$FANMILL_JOB_SECONDS" = 0 ] || deadline=$((FANMILL_JOB_SECONDS + start_seconds))
  common="resources: {requests: {memory: ${mib}Mi}, limits: {$limits}},
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}"
  mounts='{name: fanmill-secret, mountPath: /fanmill/secret}, {name: fanmill-job, mountPath: /fanmill/job}'
  if [ -n "$container" ]; then
    init="{name: copy, image: '$image', $common, volumeMounts: [$mounts, {name: fanmill-program, mountPath: /to}],
      command: [/bin/sh, -ec, '$prepare; cd /opt/fanmill; tar -c bin/fanmill-worker lib | tar -xC /to']}"
    prepare=: mounts="$mounts, {name: fanmill-program, mountPath: /opt/fanmill}"
  fi
  others=$(for node in ${FANMILL_JOB_AVOID:-}; do printf "{key: metadata.name, operator: NotIn, values: ['%s']}, " "$node"; done)
  preference="{preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, preference: {matchFields: [$others]}}]}"
  cat <<END
apiVersion: v1
kind: Pod
metadata: {generateName: $FANMILL_FLEET-, labels: {fanmill-fleet: $FANMILL_FLEET}, annotations: {karpenter.sh/do-not-disrupt: 'true'}}
spec:
  restartPolicy: Never
  activeDeadlineSeconds: $deadline
  terminationGracePeriodSeconds: $((drain_seconds + 15))
  tolerations: [$tolerations]
  affinity: {${others:+nodeAffinity: $preference}}
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
  volumes: [{name: fanmill-secret, secret: {secretName: '${secret:-$FANMILL_FLEET}'}}, {name: fanmill-job, emptyDir: {medium: Memory}},
    {name: fanmill-program, emptyDir: {}}, {name: fanmill-home, emptyDir: {}}, {name: fanmill-cache, emptyDir: {}},
    {name: fanmill-shm, emptyDir: {medium: Memory}}]
  initContainers: [$init]
  containers:
  - {name: worker, image: '${container:-$image}', workingDir: /home/fanmill, $common,
    command: [/bin/sh, -ec, '$prepare; exec /bin/sh /fanmill/job/script "\$POD_NAME" /opt/fanmill/bin/fanmill-worker /fanmill/job/key'],
    env: [{name: HOME, value: /home/fanmill}, {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}},
      {name: USER, value: fanmill}, {name: LOGNAME, value: fanmill}, {name: FANMILL_JOB_DRAIN_SECONDS, value: '$drain_seconds'},
      {name: FANMILL_JOB_DISK_MIB, valueFrom: {resourceFieldRef: {resource: limits.ephemeral-storage, divisor: 1Mi}}},
      {name: FANMILL_WORKER_IMAGE, value: '${container:-$image}'}],
    volumeMounts: [$mounts, {name: fanmill-home, mountPath: /home/fanmill}, {name: fanmill-cache, mountPath: /var/tmp},
      {name: fanmill-shm, mountPath: /dev/shm}]}
END
}
patched_pod() { if [ -z "$patch" ]; then plain_pod; else plain_pod | "$@" patch --local -f - "--patch-file=$patch" -o yaml; fi; }

# create COUNT KUBECTL...: prints a line for each new pod. Fails if a pod is refused, also if a quota has admitted the others.
create() {
  count=$1 && shift
  pod=$(patched_pod "$@") || return
  { errors=$(for _ in $(seq "$count"); do printf '%s\n' --- "$pod"; done |
    "$@" create "--dry-run=$dry_run" -f - -o 'jsonpath=job {.metadata.name}{"\n"}' 2>&1 >&3) && return; } 3>&1
  # A LimitRange may forbid a request far below the limit.
  case $((mib < usual_mib)):$errors in
    1:*'limit to request ratio'*) mib=$usual_mib && create "$count" "$@" ;;
    *) printf '%s\n' "$errors" >&2 && return 1 ;;
  esac
}

# store ENTRY FILE MANAGER KUBECTL...: replaces an entry of the Secret, and keeps those of other managers.
# Unlike a plain `apply`, it does not copy the entry into an annotation.
store() {
  entry=$1 manager=$3 data=$(base64 <"$2")
  shift 3
  printf '{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "%s"}, "data": {"%s": "%s"}}' "$FANMILL_FLEET" "$entry" "$data" |
    tr -d '\n' | "$@" apply --server-side --force-conflicts "--field-manager=$manager" --validate=false -f - >/dev/null
}
store_remote_env() {
  file=$(cat "$FANMILL_FLEET_FOLDER/remote-env.path" 2>/dev/null) && [ -f "$file" ] && [ -r "$file" ] || return 0
  store remote-env "$file" fanmill-remote-env "$@"
}

# Prints the lines "job" and "problem". The state follows the container "worker", because a site may add other containers.
# The facts of a pod precede it, with the main reason first. Quotes keep each message on one line.
list_pods() {
  facts=$("$@" get pods -l "fanmill-fleet=$FANMILL_FLEET" -o 'go-template=
    {{define "why"}}{{if .reason}}why {{.reason}} {{or .exitCode 0}} {{printf "%q\n" (or .message "")}}{{end}}{{end}}
    {{range .items}}{{with .status}}{{template "why" .}}
    {{- range .containerStatuses}}{{if eq .name "worker"}}{{range .state}}{{template "why" .}}{{end -}}
      {{with .state.running}}worker Running{{end}}{{with .state.terminated}}worker {{if .exitCode}}Failed{{else}}Succeeded{{end}}{{end}}
    {{end}}{{end}}{{range .initContainerStatuses}}{{range .state}}{{template "why" .}}{{end}}{{end}}
    {{- range .conditions}}{{if eq .type "PodScheduled"}}{{template "why" .}}{{end}}{{end}}{{end -}}
    pod {{.metadata.name}} {{if .metadata.deletionTimestamp}}Deleted{{else}}{{.status.phase}}{{end}} {{or .spec.nodeName "-"}} {{or .status.startTime ""}}
    {{end}}') || return
  printf '%s\n' "$facts" | awk -v long_ago="$(date -u -d "@$(($(date +%s) - pull_seconds))" +%Y-%m-%dT%H:%M:%SZ)" '
    function problem(cause, fix) { print "problem", $2, cause, (state == "waiting" ? "job " $2 " cannot start: " : "") why "\t" fix }
    function state_in(phase) {
      if (phase == "Deleted") return "ending"
      if (worker != "" && phase != "Failed") phase = worker
      if (reason == "Evicted") return "failed"
      if (phase == "Succeeded") return "ended"
      if (phase == "Failed") return reason ~ /^(Error|DeadlineExceeded)$/ ? "ended" : "failed"
      if (reason ~ /ImagePull/) return $5 < long_ago ? "failed" : "waiting"
      return reason ~ /Image|Container.*Error|OOMKilled/ ? "failed" : phase == "Pending" ? "waiting" : "running" }
    $1 == "worker" { worker = $2 }
    $1 == "why" && $2 != "Completed" && worker == "" && reason ~ /^(PodInitializing)?$/ {
      reason = $2; message = substr($0, index($0, "\"") + 1); sub(/ *"$/, "", message); gsub(/\\+"/, "\"", message)
      why = (reason == "Error" ? "exit code " $3 : reason) (message == "" ? "" : ": " message); sub(/\.?( no new claims| preemption:).*/, "", why) }
    $1 == "pod" {
      state = state_in($3)
      print "job", $2, state, $4 (why == "" || state == "ending" ? "" : " " why)
      if (state ~ /waiting|failed/ && reason ~ /Image/)
        problem("job_failed", "check image= and container=; a private registry needs imagePullSecrets in patch=FILE")
      else if (state == "failed") problem("job_failed", reason == "OOMKilled" || message ~ /resource: memory/ ? "give the tasks more with --memory" : \
        message ~ /ephemeral/ ? "give the pods more ephemeral-storage with patch=FILE" : "see kubectl get events; the image of container= needs /bin/sh")
      # A pod only waits its turn if the scheduler has looked for other pods to preempt.
      if (state == "waiting" && reason == "Unschedulable" && message !~ /preemption: .*(victims|Insufficient|not eligible)/)
        problem("request", "request less, add nodes, or correct the tolerations, selectors and volumes with patch=FILE")
      reason = message = why = worker = "" }'
}

# Prints the line "explain". It omits the user's other options, which may hold a token.
explain() {
  file='' before=''
  for word; do
    [ "$before" != --kubeconfig ] || file=$word
    case $word in --kubeconfig=*) file=${word#*=} ;; esac
    before=$word
  done
  namespace=${FANMILL_KUBE_NAMESPACE:-$(cat /var/run/secrets/kubernetes.io/serviceaccount/namespace 2>/dev/null || :)}
  printf '%s\n' explain kubectl ${file:+"--kubeconfig=$file"} ${FANMILL_KUBE_CONTEXT:+"--context=$FANMILL_KUBE_CONTEXT"} \
    ${namespace:+"--namespace=$namespace"} | sed "\|[^A-Za-z0-9_./:@=-]|{s/'/'\\\\''/g; s/.*/'&'/;}" | tr '\n' ' '
  echo 'describe pod {}'
}

case $verb in
  check)
    echo untimed
    [ -n "$image" ] || refuse "Kubernetes needs Fanmill's image; add: -- image=REGISTRY/fanmill:TAG (see docs/KUBERNETES.md)"
    command -v kubectl >/dev/null || refuse "kubectl is missing; install it, or add its folder to PATH" 127
    # In a pod, kubectl needs no context.
    place=$("$@" config view --minify -o 'jsonpath={.current-context}{"\t"}{..context.namespace}{"\t"}{..cluster.server}' 2>/dev/null) ||
      [ -n "${KUBERNETES_SERVICE_HOST:-}" ] || "$@" config view --minify >/dev/null ||
      refuse "check kubectl's context, and the words behind --: image=, container=, patch=, secret= and options of kubectl"
    # `config view` ignores -n, but a dry run shows it.
    namespace=$("$@" create configmap none --dry-run=client -o 'jsonpath={.metadata.namespace}') || exit 1
    printf '%s' "$place" | n=$namespace awk -F '\t' '{ n = ENVIRON["n"] != "" ? ENVIRON["n"] : $2 != "" ? $2 : "default"
      print "place FANMILL_KUBE_CONTEXT=" $1 "\nplace FANMILL_KUBE_NAMESPACE=" n }'
    patched_pod "$@" >/dev/null || refuse "cannot apply patch=$patch; correct that file"
    # A user of one namespace cannot list the nodes. They are probably near the API server.
    nodes=$("$@" get nodes -o "go-template={{range .items}}{{with .status.allocatable}}{{.cpu}} {{.memory}} {{or (index . \"$gpu\") 0}}{{end -}}
      {{range .status.addresses}}{{if eq .type \"InternalIP\"}} {{.address}}{{end}}{{end}}{{println}}{{end}}" 2>/dev/null) || nodes=''
    [ -n "$nodes" ] || printf '%s\n' "$place" | sed -n '/:\/\/127\./d; /:\/\/localhost/d; s|.*://\([A-Za-z0-9][^:/]*\).*|node \1|p'
    printf '%s' "$nodes" | awk -v cpus="$FANMILL_JOB_CPUS" -v mib="$mib" -v gpus="$FANMILL_JOB_GPUS" '
      function amount(text,  n, steps) { # The awk of busybox has no powers.
        steps = match(text, /[kKMGT]/) ? index("KMGT", toupper(substr(text, RSTART, 1))) : 0
        for (n = text / (text ~ /m$/ ? 1000 : 1); steps > 0; steps--) n *= text ~ /i$/ ? 1024 : 1000
        return n }
      NR <= 3 && NF > 3 { print "node", $4 }
      amount($1) >= cpus && amount($2) >= mib * 1048576 && amount($3) >= gpus { fits = 1 }
      END { exit NR && !fits }' || refuse "no node can hold a pod with cpu=$FANMILL_JOB_CPUS, memory=${mib}Mi and $gpu=$FANMILL_JOB_GPUS" 1
    dry_run=server && create 1 "$@" >/dev/null ;;
  submit)
    dry_run=none end=$(($(date +%s) + 10))
    [ -n "$secret" ] || store key "$FANMILL_FLEET_FOLDER/key" fanmill "$@"
    [ -n "$secret" ] || store_remote_env "$@"
    # A refusal or the time ends the loop. Fanmill requests the other pods later.
    for left in $(seq "$FANMILL_JOB_COUNT" -20 1); do
      { create $((left < 20 ? left : 20)) "$@" && [ "$(date +%s)" -lt $end ]; } || break
    done | grep '^job ' ;;
  renew)
    [ -z "$secret" ] || refuse "Fanmill does not change secret=$secret; put the file into its entry remote-env, and drop --remote-env"
    store_remote_env "$@" ;;
  list) list_pods "$@" && explain "$@" ;;
  cancel)
    ids=$FANMILL_JOB_IDS
    if [ "$FANMILL_ONLY_WAITING" = 1 ]; then
      jobs=$(list_pods "$@")
      ids=$(printf '%s\n' "$jobs" | awk '$1 == "job" && $3 ~ /waiting|failed/ && index(" " ENVIRON["FANMILL_JOB_IDS"] " ", " " $2 " ") { print $2 }')
    fi
    # After ten pods, one kubectl deletes only five per second.
    [ -z "$ids" ] || echo "$ids" | xargs -n 10 -P 4 "$@" delete pod --wait=false --ignore-not-found ;;
  log) # The other containers matter only if the worker has not started.
    "$@" logs -c worker --tail=1000 "$FANMILL_JOB_IDS" || "$@" logs --all-containers --ignore-errors --tail=1000 "$FANMILL_JOB_IDS" ;;
  close) [ -n "$secret" ] || "$@" delete secret --wait=false --ignore-not-found "$FANMILL_FLEET" ;;
esac
