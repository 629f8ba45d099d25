# shellcheck shell=bash
# The functions that scenario.sh needs for Kubernetes.
all_jobs() { kubectl get pods --all-namespaces -o name; }
remove_job() { kubectl delete pod --wait=false --grace-period=5 "$1"; }
leftovers() { kubectl get secrets --all-namespaces -o name; }
stored_text() {
  kubectl get pods,events -o yaml
  kubectl get secrets -o 'jsonpath={..metadata}'
  kubectl get pods -o 'jsonpath={..command}' | grep -o '[^ ]* | base64' | cut -d ' ' -f 1 | base64 -d
}
# The pod reports by a connection, because its status lags by up to a second.
trivial_job() {
  local listener
  busybox nc -l -p 5800 -e true &
  listener=$!
  kubectl create -f - <<END
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "trivial"}, "spec": {"restartPolicy": "Never",
 "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
 "containers": [{"name": "trivial", "image": "localhost/fanmill:local", "command": ["nc", "10.99.0.1", "5800"],
   "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}]}}
END
  wait "$listener"
  kubectl delete pod trivial --wait=false &
}
