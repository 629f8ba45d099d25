#!/bin/sh
# Fanmill's scheduler script for Kubernetes (docs/KUBERNETES.md). A job is a plain pod. Other words than these go to kubectl:
#   image=IMAGE      Fanmill's image (required)
#   container=IMAGE  the image in which the tasks run; it needs /bin/sh
#   patch=FILE       a strategic merge patch for each pod; its container is called "worker"
#   secret=NAME      an existing Secret whose entry "key" is the cluster's key
set -eu
gpu=nvidia.com/gpu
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
  prepare="(umask 077; cat /fanmill/secret/key >/fanmill/job/key); echo $(base64 <"$FANMILL_JOB_SCRIPT" | tr -d '\n') | base64 -d >/fanmill/job/script"
  limits="cpu: $FANMILL_JOB_CPUS, memory: $((mib > usual_mib ? mib : usual_mib))Mi" deadline=null init=''
  [ "$FANMILL_JOB_GPUS" = 0 ] || limits="$limits, $gpu: $FANMILL_JOB_GPUS"
  [ "$FANMILL_JOB_SECONDS" = 0 ] || deadline=$FANMILL_JOB_SECONDS
  common="resources: {requests: {memory: ${mib}Mi}, limits: {$limits}},
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}"
  mounts='{name: fanmill-secret, mountPath: /fanmill/secret}, {name: fanmill-job, mountPath: /fanmill/job}'
  if [ -n "$container" ]; then
    init="{name: copy, image: '$image', $common, volumeMounts: [$mounts, {name: fanmill-program, mountPath: /to}],
      command: [/bin/sh, -ec, '$prepare; cd /opt/fanmill; tar -c bin/fanmill-worker lib | tar -xC /to']}"
    prepare=: mounts="$mounts, {name: fanmill-program, mountPath: /opt/fanmill}"
  fi
  cat <<END
apiVersion: v1
kind: Pod
metadata: {generateName: $FANMILL_FLEET-, labels: {fanmill-fleet: $FANMILL_FLEET}}
spec:
  restartPolicy: Never
  activeDeadlineSeconds: $deadline
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
  volumes: [{name: fanmill-secret, secret: {secretName: '${secret:-$FANMILL_FLEET}'}}, {name: fanmill-job, emptyDir: {medium: Memory}},
    {name: fanmill-program, emptyDir: {}}, {name: fanmill-home, emptyDir: {}}, {name: fanmill-cache, emptyDir: {}}]
  initContainers: [$init]
  containers:
  - {name: worker, image: '${container:-$image}', workingDir: /home/fanmill, $common,
    command: [/bin/sh, -ec, '$prepare; exec /bin/sh /fanmill/job/script "\$POD_NAME" /opt/fanmill/bin/fanmill-worker /fanmill/job/key'],
    env: [{name: HOME, value: /home/fanmill}, {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}},
      {name: FANMILL_WORKER_IMAGE, value: '${container:-$image}'}],
    volumeMounts: [$mounts, {name: fanmill-home, mountPath: /home/fanmill}, {name: fanmill-cache, mountPath: /var/tmp}]}
END
}
patched_pod() { if [ -z "$patch" ]; then plain_pod; else plain_pod | "$@" patch --local -f - "--patch-file=$patch" -o yaml; fi; }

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
    pod=$(patched_pod "$@") || refuse "cannot apply patch=$patch; correct that file"
    # A user of one namespace cannot list the nodes. They are probably near the API server.
    nodes=$("$@" get nodes -o "go-template={{range .items}}{{with .status.allocatable}}{{.cpu}} {{.memory}} {{or (index . \"$gpu\") 0}}{{end -}}
      {{range .status.addresses}}{{if eq .type \"InternalIP\"}} {{.address}}{{end}}{{end}}{{println}}{{end}}" 2>/dev/null) || nodes=''
    [ -n "$nodes" ] || printf '%s\n' "$place" | sed -n '/:\/\/127\./d; /:\/\/localhost/d; s|.*://\([A-Za-z0-9][^:/]*\).*|node \1|p'
    printf '%s' "$nodes" | awk -v cpus="$FANMILL_JOB_CPUS" -v mib="$mib" -v gpus="$FANMILL_JOB_GPUS" '
      function amount(text) { return text * (text ~ /m$/ ? 0.001 : match(text, /[kKMGT]/) ? \
        (text ~ /i$/ ? 1024 : 1000) ^ index("KMGT", toupper(substr(text, RSTART, 1))) : 1) }
      NR <= 3 && NF > 3 { print "node", $4 }
      amount($1) >= cpus && amount($2) >= mib * 1048576 && amount($3) >= gpus { fits = 1 }
      END { exit NR && !fits }' || refuse "no node can hold a pod with cpu=$FANMILL_JOB_CPUS, memory=${mib}Mi and $gpu=$FANMILL_JOB_GPUS" 1
    printf '%s\n' "$pod" | "$@" create --dry-run=server -f - >/dev/null || exit 1 ;;
  submit)
    pod=$(patched_pod "$@")
    # This also replaces an old key. Unlike a plain `apply`, it does not copy the key into an annotation.
    if [ -z "$secret" ]; then
      key=$(base64 <"$FANMILL_FLEET_FOLDER/key")
      printf '{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "%s"}, "data": {"key": "%s"}}' "$FANMILL_FLEET" "$key" |
        tr -d '\n' | "$@" apply --server-side --force-conflicts --field-manager=fanmill --validate=false -f - >/dev/null
    fi
    # A quota may admit only some of the pods.
    for _ in $(seq "$FANMILL_JOB_COUNT"); do printf '%s\n' --- "$pod"; done | "$@" create -f - -o 'jsonpath=job {.metadata.name}{"\n"}' | grep '^job ' ;;
  list) # The reasons of a pod precede it, with the main one first. Quotes keep each message on one line.
    facts=$("$@" get pods -l "fanmill-fleet=$FANMILL_FLEET" -o 'go-template=
      {{define "why"}}{{if .reason}}why {{.reason}} {{or .exitCode 0}} {{printf "%q\n" (or .message "")}}{{end}}{{end}}
      {{define "states"}}{{range .}}{{range .state}}{{template "why" .}}{{end}}{{end}}{{end}}
      {{range .items}}{{with .status}}{{template "why" .}}{{template "states" .initContainerStatuses}}{{template "states" .containerStatuses}}
      {{- range .conditions}}{{if eq .type "PodScheduled"}}{{template "why" .}}{{end}}{{end}}{{end -}}
      pod {{.metadata.name}} {{if .metadata.deletionTimestamp}}Deleted{{else}}{{.status.phase}}{{end}} {{or .spec.nodeName "-"}}
      {{end}}')
    printf '%s\n' "$facts" | awk '
      function problem(cause, text, fix) { print "problem", $2, cause, (state == "waiting" ? "job " $2 " cannot start: " : "") text "\t" fix }
      $1 == "why" && $2 != "Completed" && reason == "" {
        reason = $2; message = substr($0, index($0, "\"") + 1); sub(/"$/, "", message); gsub(/\\+"/, "\"", message)
        why = (reason == "Error" ? "exit code " $3 : reason) (message == "" ? "" : ": " message); sub(/\.?( no new claims| preemption:).*/, "", why) }
      $1 == "pod" {
        state = $3 == "Deleted" ? "ending" : $3 == "Succeeded" ? "ended" : reason ~ /Image|Container.*Error|OOMKilled/ ? "failed" : \
          $3 == "Pending" ? "waiting" : $3 != "Failed" ? "running" : reason ~ /^(Error|DeadlineExceeded)$/ ? "ended" : "failed"
        print "job", $2, state, $4 (why == "" || $3 ~ /Succeeded|Deleted/ ? "" : " " why)
        if (state == "failed") problem("job_failed", why, reason ~ /Image/ ? "check image= and container=; a private registry needs imagePullSecrets in patch=FILE" : \
          reason == "OOMKilled" ? "give the tasks more with --memory" : "see kubectl get events; the image of container= needs /bin/sh")
        # A pod only waits its turn if the scheduler has looked for other pods to preempt.
        if (state == "waiting" && reason == "Unschedulable" && message !~ /preemption: .*(victims|Insufficient|not eligible)/)
          problem("request", why, "request less, add nodes, or correct the tolerations, selectors and volumes with patch=FILE")
        reason = message = why = "" }' ;;
  cancel)
    ids=$FANMILL_JOB_IDS
    if [ "$FANMILL_ONLY_WAITING" = 1 ]; then
      waiting=$("$@" get pods -l "fanmill-fleet=$FANMILL_FLEET" --field-selector status.phase=Pending -o name)
      ids=$(printf '%s\n' "$waiting" | awk -F / 'NF == 2 && index(" " ENVIRON["FANMILL_JOB_IDS"] " ", " " $2 " ") { print $2 }')
    fi
    # After ten pods, one kubectl deletes only five per second.
    [ -z "$ids" ] || echo "$ids" | xargs -n 10 -P 4 "$@" delete pod --wait=false --ignore-not-found ;;
  log) "$@" logs --all-containers --ignore-errors --tail=1000 "$FANMILL_JOB_IDS" ;;
  close) [ -n "$secret" ] || "$@" delete secret --wait=false --ignore-not-found "$FANMILL_FLEET" ;;
esac
