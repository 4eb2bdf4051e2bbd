# A three-node cluster with mTLS and an hourly backup. Follow docs/kubernetes.md, which creates the
# Secrets conclave-nodes and conclave-backup.
apiVersion: v1
kind: Service
metadata:
  name: conclave
  labels: &labels {app.kubernetes.io/name: conclave}
spec:
  selector: *labels
  ports:
    - {name: client, port: 7400}
    - {name: etcd, port: 2379}
---
# Gives each pod a DNS name, even before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: conclave-nodes
  labels: &labels {app.kubernetes.io/name: conclave}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: *labels
  ports:
    - {name: client, port: 7400}
    - {name: peer, port: 7401}
    - {name: etcd, port: 2379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: conclave
  labels: &labels {app.kubernetes.io/name: conclave}
spec:
  maxUnavailable: 1
  selector: {matchLabels: *labels}
---
# These settings apply only to a pod with an empty volume.
apiVersion: v1
kind: ConfigMap
metadata:
  name: conclave
  labels: {app.kubernetes.io/name: conclave}
data:
  CONCLAVE_INITIAL_CLUSTER: conclave-0=https://conclave-0.conclave-nodes:7401,conclave-1=https://conclave-1.conclave-nodes:7401,conclave-2=https://conclave-2.conclave-nodes:7401
  CONCLAVE_INITIAL_CLUSTER_STATE: new # change to "existing" once all three pods are ready
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: conclave
  labels: &labels {app.kubernetes.io/name: conclave}
spec:
  serviceName: conclave-nodes
  replicas: 3
  podManagementPolicy: Parallel # no pod is ready until a quorum is running
  selector: {matchLabels: *labels}
  template:
    metadata:
      labels: *labels
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "7403"}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: *labels}}
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: *labels}}
      containers:
        - name: conclave
          image: conclave
          command:
            - conclave
            - server
            - --name=$(NAME)
            - --data-dir=/var/lib/conclave
            - --listen-peer-urls=https://0.0.0.0:7401
            - --initial-advertise-peer-urls=https://$(NAME).conclave-nodes:7401
            - --peer-cert-file=/etc/conclave/$(NAME).pem
            - --peer-key-file=/etc/conclave/$(NAME)-key.pem
            - --peer-trusted-ca-file=/etc/conclave/ca.pem
            - --listen-client-urls=https://0.0.0.0:7400
            - --advertise-client-urls=https://$(NAME).conclave-nodes.$(NAMESPACE).svc:7400
            - --listen-etcd-urls=https://0.0.0.0:2379
            - --cert-file=/etc/conclave/$(NAME).pem
            - --key-file=/etc/conclave/$(NAME)-key.pem
            - --trusted-ca-file=/etc/conclave/ca.pem
            - --client-cert-auth
            - --listen-metrics-urls=http://0.0.0.0:7403
            - --auto-compaction-retention=1h
          envFrom:
            - configMapRef: {name: conclave}
          env:
            - name: NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            # For `kubectl exec`. The certificate is only for mTLS; log in with --user.
            - {name: CONCLAVE_ENDPOINTS, value: "https://127.0.0.1:7400"}
            - {name: CONCLAVE_CACERT, value: /etc/conclave/ca.pem}
            - {name: CONCLAVE_CERT, value: /etc/conclave/exec.pem}
            - {name: CONCLAVE_KEY, value: /etc/conclave/exec-key.pem}
          ports:
            - {name: client, containerPort: 7400}
            - {name: peer, containerPort: 7401}
            - {name: metrics, containerPort: 7403}
            - {name: etcd, containerPort: 2379}
          # The node sizes its buffers from the limit; see "Sizing" in docs/operations.md.
          resources:
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            initialDelaySeconds: 30
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/conclave}
            - {name: certificates, mountPath: /etc/conclave, readOnly: true}
      volumes:
        - name: certificates
          secret: {secretName: conclave-nodes, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: conclave-backup
  labels: {app.kubernetes.io/name: conclave-backup}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 50Gi}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: conclave-backup
  labels: &labels {app.kubernetes.io/name: conclave-backup}
spec:
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 3000
      template:
        metadata:
          labels: *labels
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: conclave
              command: [conclave, snapshot, save, --all, --keep=24, /backups]
              env:
                - {name: CONCLAVE_ENDPOINTS, value: "https://conclave:7400"}
                - {name: CONCLAVE_CACERT, value: /etc/conclave/ca.pem}
                - {name: CONCLAVE_CERT, value: /etc/conclave/backup.pem}
                - {name: CONCLAVE_KEY, value: /etc/conclave/backup-key.pem}
              resources:
                requests: {cpu: 100m, memory: 64Mi}
                limits: {memory: 256Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: certificates, mountPath: /etc/conclave, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: conclave-backup}
            - name: certificates
              secret: {secretName: conclave-backup, defaultMode: 0440}
