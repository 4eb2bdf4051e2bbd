# A three-node cluster with TLS, authentication and an hourly backup. Follow docs/kubernetes.md, which creates the
# Secrets conclave-nodes, conclave-root and conclave-backup. Rendered from deploy/helm by `make manifest`.
apiVersion: v1
kind: Service
metadata:
  name: conclave
  labels: {app.kubernetes.io/name: conclave}
spec:
  selector: {app.kubernetes.io/name: conclave}
  ports:
    - {name: client, port: 7400}
    - {name: etcd, port: 2379}
---
# Gives each pod a DNS name, even before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: conclave-nodes
  labels: {app.kubernetes.io/name: conclave}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: conclave}
  ports:
    - {name: client, port: 7400}
    - {name: peer, port: 7401}
    - {name: etcd, port: 2379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: conclave
  labels: {app.kubernetes.io/name: conclave}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: conclave}}
---
# Changing these settings restarts no pod. The initial cluster applies only to an empty volume.
apiVersion: v1
kind: ConfigMap
metadata:
  name: conclave
  labels: {app.kubernetes.io/name: conclave}
data:
  CONCLAVE_INITIAL_CLUSTER: conclave-0=https://conclave-0.conclave-nodes:7401,conclave-1=https://conclave-1.conclave-nodes:7401,conclave-2=https://conclave-2.conclave-nodes:7401
  CONCLAVE_INITIAL_CLUSTER_STATE: new # the key FOUNDED, which a Job adds, overrides it
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: conclave
  labels: {app.kubernetes.io/name: conclave}
  annotations:
    conclave/template: "e680575172d07d14"
spec:
  serviceName: conclave-nodes
  replicas: 3
  podManagementPolicy: Parallel # no pod is ready until a quorum is running
  selector: {matchLabels: {app.kubernetes.io/name: conclave}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: conclave}
      annotations:
        prometheus.io/port: "7403"
        prometheus.io/scrape: "true"
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: conclave}}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: conclave}}
      containers:
        - name: conclave
          image: conclave:0.8.0
          command:
            - conclave
            - server
            - --name=$(NAME)
            - --zone=$(ZONE)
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
            - --auth-required
            - --client-cert-optional
            - "--auth-issuers=name=k8s,audience=conclave.$(NAMESPACE).svc,jwks-url=https://kubernetes.default.svc/openid/v1/jwks,ca-file=/etc/conclave-issuer/ca.crt,token-file=/etc/conclave-issuer/token"
            - --listen-metrics-urls=http://0.0.0.0:7403
            - --auto-compaction-retention=1h
          envFrom:
            - configMapRef: {name: conclave}
          env:
            - name: NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: CONCLAVE_INITIAL_CLUSTER_STATE
              valueFrom: {configMapKeyRef: {name: conclave, key: FOUNDED, optional: true}}
            # For `kubectl exec`, as the user "exec".
            - {name: CONCLAVE_ENDPOINTS, value: "https://127.0.0.1:7400"}
            - {name: CONCLAVE_CACERT, value: /etc/conclave/ca.pem}
            - {name: CONCLAVE_CERT, value: /etc/conclave/exec.pem}
            - {name: CONCLAVE_KEY, value: /etc/conclave/exec-key.pem}
          ports:
            - {name: client, containerPort: 7400}
            - {name: peer, containerPort: 7401}
            - {name: metrics, containerPort: 7403}
            - {name: etcd, containerPort: 2379}
          # With placement, a rollout must also wait for the pod's data replicas.
          readinessProbe:
            httpGet: {path: "/readyz?shards", port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          # Allows an hour, because a recovery copies the whole state before the node serves.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1800
          # A node that has stepped aside is not ready, but alive unless a replica hangs.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            initialDelaySeconds: 30
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The node sizes its buffers from the limit; see "Sizing" in docs/operations.md.
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/conclave}
            - {name: certificates, mountPath: /etc/conclave, readOnly: true}
            - {name: issuer, mountPath: /etc/conclave-issuer, readOnly: true}
      volumes:
        - name: certificates
          secret: {secretName: conclave-nodes, defaultMode: 0440}
        # For fetching the keys that sign service account tokens.
        - name: issuer
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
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
  annotations: {helm.sh/resource-policy: keep, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 50Gi}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: conclave-backup
  labels: {app.kubernetes.io/name: conclave-backup}
spec:
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 3000
      template:
        metadata:
          labels: {app.kubernetes.io/name: conclave-backup}
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          automountServiceAccountToken: false
          securityContext:
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 65532
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: backup
              image: conclave:0.8.0
              command: [conclave, snapshot, save, --all, --keep=24, --period=1h, /backups]
              env:
                - {name: CONCLAVE_ENDPOINTS, value: "https://conclave:7400"}
                - {name: CONCLAVE_CACERT, value: /etc/conclave/ca.pem}
                - {name: CONCLAVE_CERT, value: /etc/conclave/backup.pem}
                - {name: CONCLAVE_KEY, value: /etc/conclave/backup-key.pem}
              resources:
                limits:
                  memory: 256Mi
                requests:
                  cpu: 100m
                  memory: 64Mi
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
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: conclave-config-a73325ba # so that a kubelet's cache cannot give a new Job the old file
  labels: {app.kubernetes.io/name: conclave-config}
data:
  config.yaml: |
    roles:
      backup:
      - namespace: '*'
        resource: backup
        rights:
        - read
    users:
      backup:
        roles:
        - backup
      exec:
        roles:
        - root
    version: 1
---
apiVersion: batch/v1
kind: Job
metadata:
  name: conclave-config-06fb90d7 # a Job cannot change, so a new one replaces it
  labels: {app.kubernetes.io/name: conclave-config}
spec:
  backoffLimit: 10 # it fails until the nodes are ready
  template:
    metadata:
      labels: {app.kubernetes.io/name: conclave-config}
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: apply
          image: conclave:0.8.0
          command: [conclave, apply, --timeout=1m, -f, /etc/conclave-config/config.yaml]
          env:
            - {name: CONCLAVE_ENDPOINTS, value: "https://conclave:7400"}
            - {name: CONCLAVE_CACERT, value: /etc/conclave/ca.pem}
            - {name: CONCLAVE_CERT, value: /etc/conclave/root.pem}
            - {name: CONCLAVE_KEY, value: /etc/conclave/root-key.pem}
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 100m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/conclave-config, readOnly: true}
            - {name: certificates, mountPath: /etc/conclave, readOnly: true}
      volumes:
        - name: config
          configMap: {name: conclave-config-a73325ba}
        - name: certificates
          secret: {secretName: conclave-root, defaultMode: 0440}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: conclave-founded
  labels: {app.kubernetes.io/name: conclave-founded}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: conclave-founded
  labels: {app.kubernetes.io/name: conclave-founded}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [conclave], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [conclave], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: conclave-founded
  labels: {app.kubernetes.io/name: conclave-founded}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: conclave-founded}
subjects:
  - {kind: ServiceAccount, name: conclave-founded}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: conclave-founded-9102439e # a Job cannot change, so a new one replaces it
  labels: {app.kubernetes.io/name: conclave-founded}
spec:
  backoffLimit: 10 # it fails while the API server is unreachable
  template:
    metadata:
      labels: {app.kubernetes.io/name: conclave-founded}
    spec:
      restartPolicy: Never
      serviceAccountName: conclave-founded
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: mark
          image: conclave:0.8.0
          command:
            - conclave
            - mark-founded
            - https://kubernetes.default.svc/apis/apps/v1/namespaces/$(NAMESPACE)/statefulsets/conclave
            - https://kubernetes.default.svc/api/v1/namespaces/$(NAMESPACE)/configmaps/conclave
            - /etc/conclave-account
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 100m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: account, mountPath: /etc/conclave-account, readOnly: true}
      volumes:
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
