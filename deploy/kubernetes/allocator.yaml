# An addition to fanmill.yaml: the allocator creates worker pods while tasks wait (docs/KUBERNETES.md).
# It needs a second image with kubectl on its PATH, such as Kubernetes' own. That image needs no shell.
#   sed "s|localhost/fanmill:local|$IMAGE|; s|localhost/kubectl:local|$KUBECTL_IMAGE|" allocator.yaml | kubectl apply -f -
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: fanmill-allocator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: fanmill-allocator}
rules:
- {apiGroups: [""], resources: [pods], verbs: [create, get, list, delete]}
- {apiGroups: [""], resources: [pods/log], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: fanmill-allocator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: fanmill-allocator}
subjects: [{kind: ServiceAccount, name: fanmill-allocator}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: fanmill-allocator}
spec:
  replicas: 1
  podManagementPolicy: Parallel # An update then also replaces a pod that cannot start.
  serviceName: fanmill-allocator
  selector: {matchLabels: {app: fanmill-allocator}}
  # The volume holds the fleet's name, by which the next allocator finds the workers, and the logs of ended pods.
  volumeClaimTemplates:
  - metadata: {name: state}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
  template:
    metadata:
      labels: {app: fanmill-allocator}
      annotations: {kubectl.kubernetes.io/default-container: allocator}
    spec:
      serviceAccountName: fanmill-allocator
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch # Fanmill's files stay private at a restart.
        seccompProfile: {type: RuntimeDefault}
      volumes:
      - {name: secret, secret: {secretName: fanmill}}
      - {name: key, emptyDir: {medium: Memory}}
      - {name: tools, emptyDir: {}}
      initContainers:
      - name: prepare
        image: localhost/fanmill:local
        command: [sh, -ec, "cp /bin/busybox /tools; umask 077; cat /secret/key >/key/key"]
        <<: &common
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 100m, memory: 256Mi}}
          volumeMounts:
          - {name: secret, mountPath: /secret}
          - {name: key, mountPath: /key}
          - {name: tools, mountPath: /tools}
          - {name: state, mountPath: /state}
      # This container borrows the static busybox to copy kubectl out of its image.
      - <<: *common
        name: kubectl
        image: localhost/kubectl:local
        command: [/tools/busybox, sh, -ec, '/tools/busybox cp -f "$(command -v kubectl)" /tools']
      containers:
      - <<: *common
        name: allocator
        image: localhost/fanmill:local
        env:
        - {name: PATH, value: "/opt/fanmill/bin:/bin:/tools"}
        - {name: FANMILL_KEY, value: /key/key}
        - {name: FANMILL_STATE, value: /state/fanmill}
        command:
        - sh
        - -ec
        - |
          # This StatefulSet owns the workers, so Kubernetes deletes them with it. Add your own `spec:` to the patch.
          owner=$(kubectl get pod "$HOSTNAME" -o 'jsonpath={.metadata.ownerReferences[0].uid}')
          cat >patch.yaml <<END
          metadata:
            ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: ${HOSTNAME%-*}, uid: $owner}]
          END
          exec fanmill allocate --scheduler kubernetes --controller "${FANMILL_SERVICE_HOST:-fanmill}" --key /key/key --state /state/fanmill \
            --max-workers 10 --slots 1 --idle-timeout 60s -- image=localhost/fanmill:local secret=fanmill patch=patch.yaml
