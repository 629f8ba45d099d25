#!/bin/bash
# Runs the command as an ordinary user who manages a real Kubernetes. Its one node pretends to have 8 CPUs and a GPU.
# It has cluster DNS and four volumes, and the namespace `default` enforces the security level "restricted".
# The context `guest` may only use pods and Secrets in the namespace `lab`.
# TOOLS is the absolute path of a folder that keeps the downloads.
#   IMAGE_TAR=/PATH/fanmill-VERSION-oci.tar kubernetes.sh TOOLS COMMAND...
# The node has the images localhost/{fanmill,busybox,kubectl,rclone}:local, and can pull no others. The user also has minio and rclone.
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "$0")/isolate.sh"
require openssl nft busybox
: "${IMAGE_TAR:?name the image that ./package has written}"
tools=$1
controllers=$(awk -F: '$2 != "" {print $2}' /proc/self/cgroup)
[[ $controllers = *memory* ]] || skip "this starter needs cgroup v1"
[ -d "$tools/containerd" ] || debs "$tools/containerd" containerd runc containernetworking-plugins
if [ ! -f "$tools/kubernetes/complete" ]; then
  require micromamba
  rm -rf "$tools/kubernetes"
  micromamba create -qy -p "$tools/kubernetes" -c conda-forge kubernetes-{server,node,client}=1.34 etcd coredns
  touch "$tools/kubernetes/complete"
fi
fetch "$tools" rclone rclone
fetch "$tools" minio-server minio

cgroup_of() { echo "/sys/fs/cgroup/${1#name=}$(awk -F: -v c="$1" '$2 == c {print $3}' /proc/self/cgroup)/k8s-${W##*.}"; }
tidy() {
  for controller in $controllers; do
    [ ! -d "$(cgroup_of "$controller")" ] || within 10 find "$(cgroup_of "$controller")" -depth -type d -delete || :
  done
}
start() { "$@" >"$W/$1.log" 2>&1 & }

# The pods live in new cgroups below the caller's, whose limits still hold.
enter_cgroups() {
  for controller in $controllers; do
    group=$(cgroup_of "$controller")
    mkdir "$group" || skip "cgroups cannot be made here"
    [ "$controller" != cpuset ] || for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" >"$group/$file"; done
    echo $$ >"$group/cgroup.procs"
  done
}

mount_kernel_files() {
  umount -R /sys/fs/cgroup
  mount -t sysfs -o ro none /sys
  mount -t tmpfs none /sys/fs/cgroup
  for controller in $controllers; do
    mount -m -t cgroup -o "${controller/name=/none,name=}" none "/sys/fs/cgroup/${controller#name=}"
  done
  # The kubelet would write these settings of the whole machine. It gets plain files instead.
  for folder in /proc/sys/{vm,kernel,fs}; do mount --bind -o ro "$folder" "$folder"; done
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1; do
    echo "${setting#*=}" >"${setting#*/}"
    mount --bind "${setting#*/}" "/proc/sys/${setting%=*}"
  done
  # The kubelet counts all these CPUs, and uses only those that are online.
  online=$(cat /sys/devices/system/cpu/online)
  mount -t tmpfs none /sys/devices/system
  for cpu in {0..7}; do
    folder=/sys/devices/system/cpu/cpu$cpu
    mkdir -p "$folder"/{topology,cache}
    echo "$cpu" >"$folder/topology/core_id"
    echo 0 >"$folder/topology/physical_package_id"
  done
  echo "$online" >/sys/devices/system/cpu/online
  mount --make-rshared /
}

write_settings() {
  admin=$(openssl rand -hex 16) guest=$(openssl rand -hex 16)
  printf '%s\n' "$admin,admin,admin,system:masters" "$guest,guest,guest" >tokens
  openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out crt -subj /CN=head \
    -addext subjectAltName=IP:10.99.0.1,IP:10.96.0.1 2>/dev/null
  cat >kubeconfig <<END
current-context: admin
contexts: [{name: admin, context: {cluster: test, user: admin}}, {name: guest, context: {cluster: test, user: guest, namespace: lab}}]
clusters: [{name: test, cluster: {server: "https://10.99.0.1:6443", certificate-authority: $W/crt}}]
users: [{name: admin, user: {token: "$admin"}}, {name: guest, user: {token: "$guest"}}]
END
  mkdir cni
  cat >cni/pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
 "ipam": {"type": "host-local", "subnet": "10.98.0.0/24"}}]}
END
  cat >containerd.toml <<END
version = 2
root = "$W/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/busybox:local"
restrict_oom_score_adj = true # A lower score needs CAP_SYS_RESOURCE.
cni = {bin_dir = "$tools/containerd/usr/lib/cni", conf_dir = "$W/cni"}
END
  cat >kubelet.yaml <<END
---
{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, protectKernelDefaults: true, oomScoreAdj: 0,
 failSwapOn: false, failCgroupV1: false, maxOpenFiles: $(ulimit -Hn), evictionHard: {memory.available: 10Mi},
 imageGCHighThresholdPercent: 100, clusterDNS: [10.99.0.1], clusterDomain: cluster.local, nodeStatusUpdateFrequency: 2s,
 authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}, authorization: {mode: AlwaysAllow}}
END
  cat >Corefile <<END
. {
  kubernetes cluster.local {
    kubeconfig $W/kubeconfig admin
    noendpoints
  }
}
END
}

# Like Kubernetes' own image of kubectl, ours has no shell. These images have the user root.
import_images() {
  install -D "$(command -v busybox)" busybox/bin/busybox
  for program in $(busybox --list); do [ "$program" = busybox ] || ln -s busybox "busybox/bin/$program"; done
  install -D /usr/bin/kubectl kubectl/bin/kubectl
  install -D /usr/bin/rclone rclone/bin/rclone
  install -D /dev/null rclone/etc/ssl/certs/ca-certificates.crt
  pack=$here/../../build-aux/image/pack.sh
  "$pack" busybox localhost/busybox:local '{"Env": ["PATH=/bin"], "Cmd": ["sleep", "9999999"]}' busybox.tar
  "$pack" kubectl localhost/kubectl:local '{"Env": ["PATH=/usr/bin:/bin"], "Entrypoint": ["kubectl"]}' kubectl.tar
  "$pack" rclone localhost/rclone:local '{"Env": ["PATH=/bin"], "Entrypoint": ["rclone"]}' rclone.tar
  within 30 ctr version
  for image in busybox.tar kubectl.tar rclone.tar "$IMAGE_TAR"; do ctr -n k8s.io images import "$image"; done
}

create_objects() {
  kubectl create namespace lab
  kubectl label namespace default lab pod-security.kubernetes.io/enforce=restricted
  kubectl patch node head --subresource status -p '{"status": {"capacity": {"nvidia.com/gpu": 1}}}'
  kubectl create -f - <<END
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: guest, namespace: lab}
rules:
- {apiGroups: [""], resources: [pods], verbs: [create, get, list, delete]}
- {apiGroups: [""], resources: [pods/log], verbs: [get]}
- {apiGroups: [""], resources: [secrets], verbs: [create, patch, delete]}
END
  kubectl create rolebinding guest -n lab --role guest --user guest
  # Unlike hostPath, a local volume obeys fsGroup, as the disks of a cloud do.
  mkdir volume{1..4}
  for volume in volume?; do cat <<END; done | kubectl create -f -
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: $volume},
 spec: {capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce], local: {path: $W/$volume},
        nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}}}}
END
}

if [ -z "${IN_CGROUPS:-}" ]; then
  isolate "$@"
  enter_cgroups
  IN_CGROUPS=1 exec unshare -C bash "$here/kubernetes.sh" "$@"
fi
cd "$W"
mount_kernel_files
write_settings
install "$tools"/{kubernetes/bin/kubectl,rclone/bin/rclone,minio-server/bin/minio} /usr/bin # The user may be unable to read TOOLS.
user_path=$PATH
export PATH=$tools/kubernetes/bin:$tools/containerd/usr/bin:$tools/containerd/usr/sbin:$PATH KUBECONFIG=$W/kubeconfig
start etcd --data-dir etcd --unsafe-no-fsync
start containerd -c containerd.toml
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 10.99.0.1 --service-cluster-ip-range 10.96.0.0/24 \
  --tls-cert-file crt --tls-private-key-file key --token-auth-file tokens --authorization-mode RBAC \
  --service-account-issuer https://head --service-account-key-file key --service-account-signing-key-file key
import_images >/dev/null
within 120 kubectl get --raw /readyz
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --root-ca-file crt --service-account-private-key-file key
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false
start kubelet --kubeconfig kubeconfig --config kubelet.yaml --root-dir "$W/kubelet" --node-ip 10.99.0.1
start coredns
within 60 kubectl wait --for condition=Ready node/head --timeout 1s
# The value 0 leaves the machine's limit of connections alone.
start kube-proxy --kubeconfig kubeconfig --proxy-mode nftables --oom-score-adj 0 --conntrack-max-per-core 0
ip route add 10.96.0.0/24 dev eth0
create_objects >/dev/null
for namespace in default lab; do within 60 kubectl get -n $namespace serviceaccount/default configmap/kube-root-ca.crt; done
install -o alice -m 600 kubeconfig home
cd home
PATH=$user_path KUBECONFIG=$W/home/kubeconfig as_user "${@:2}"
