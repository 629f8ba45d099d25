# A Fanmill cluster inside Kubernetes: the servers and one worker (docs/KUBERNETES.md).
#   fanmill keygen cluster.key
#   kubectl create secret generic fanmill --from-file key=cluster.key  # for object storage, add: --from-file remote-env=FILE
#   sed "s|localhost/fanmill:local|$IMAGE|" fanmill.yaml | kubectl apply -f -
---
# Only the controller is behind the Service. It sends workers the pod's own address for the ventilator and the sink.
# The Service must not be headless: its address has to outlast the pod.
# Kubernetes passes that address to later pods as FANMILL_SERVICE_HOST, so their start does not depend on DNS.
apiVersion: v1
kind: Service
metadata: {name: fanmill}
spec:
  selector: {app: fanmill}
  ports: [{name: controller, port: 21000}, {name: signals, port: 21001}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: fanmill}
spec:
  replicas: 1 # A cluster has one of each server.
  podManagementPolicy: Parallel # An update then also replaces a pod that cannot start.
  serviceName: fanmill
  selector: {matchLabels: {app: fanmill}}
  volumeClaimTemplates:
  - metadata: {name: state}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
  template:
    metadata:
      labels: {app: fanmill}
      annotations: {kubectl.kubernetes.io/default-container: controller}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch # Fanmill's files stay private at a restart.
        seccompProfile: {type: RuntimeDefault}
      volumes:
      - {name: secret, secret: {secretName: fanmill}}
      - {name: key, emptyDir: {medium: Memory}}
      initContainers:
      # Fanmill refuses the file of a Secret, which belongs to root.
      - name: key
        command: [sh, -ec, "umask 077; cat /secret/key >/key/key"]
        <<: &common
          image: localhost/fanmill:local
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 100m, memory: 256Mi}}
          env:
          - {name: FANMILL_KEY, value: /key/key}
          - {name: FANMILL_STATE, value: /state/fanmill}
          - {name: FANMILL_CONTROLLER, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          volumeMounts:
          - {name: secret, mountPath: /secret}
          - {name: key, mountPath: /key}
          - {name: state, mountPath: /state}
      # The pod is ready when the three servers listen. Each has 10 minutes to read its state.
      containers:
      - name: controller
        command: [sh, -c, 'exec fanmill-controller --listen "$FANMILL_CONTROLLER" --advertise "${FANMILL_SERVICE_HOST:-fanmill}"']
        startupProbe: {tcpSocket: {port: 21000}, periodSeconds: 1, failureThreshold: 600}
        livenessProbe: {tcpSocket: {port: 21000}}
        <<: *common
      - name: ventilator
        command: [fanmill-ventilator]
        startupProbe: {tcpSocket: {port: 21003}, periodSeconds: 1, failureThreshold: 600}
        livenessProbe: {tcpSocket: {port: 21003}}
        <<: *common
      - name: sink
        command: [fanmill-sink]
        startupProbe: {tcpSocket: {port: 21002}, periodSeconds: 1, failureThreshold: 600}
        livenessProbe: {tcpSocket: {port: 21002}}
        <<: *common
      # A client outside connects here: kubectl port-forward fanmill-0 $(seq 22000 22006)
      - name: relay
        command: [fanmill-relay, --listen, "127.0.0.1:22000"]
        <<: *common
---
# Without `replicas`, a later `apply` keeps the number that `kubectl scale` has set.
apiVersion: apps/v1
kind: Deployment
metadata: {name: fanmill-worker}
spec:
  selector: {matchLabels: {app: fanmill-worker}}
  template:
    metadata: {labels: {app: fanmill-worker}}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 75 # It has to exceed --drain-timeout.
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      volumes:
      - {name: secret, secret: {secretName: fanmill}}
      - {name: key, emptyDir: {medium: Memory}}
      - {name: cache, emptyDir: {}}
      - {name: shm, emptyDir: {medium: Memory}}
      containers:
      - name: worker
        image: localhost/fanmill:local
        command:
        - sh
        - -ec
        - |
          (umask 077; cat /secret/key >/key/key; echo /secret/remote-env >/key/remote-env.path)
          exec fanmill-worker --controller "${FANMILL_SERVICE_HOST:-fanmill}" --key /key/key --name "$HOSTNAME" --drain-timeout 60s
        env:
        - {name: USER, value: fanmill}
        - {name: LOGNAME, value: fanmill}
        - {name: FANMILL_JOB_DISK_MIB, valueFrom: {resourceFieldRef: {resource: limits.ephemeral-storage, divisor: 1Mi}}} # It limits the cache.
        resources: {limits: {cpu: 1, memory: 1Gi}} # The worker has one slot for each CPU.
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        volumeMounts:
        - {name: secret, mountPath: /secret}
        - {name: key, mountPath: /key}
        - {name: cache, mountPath: /var/tmp}
        - {name: shm, mountPath: /dev/shm}
