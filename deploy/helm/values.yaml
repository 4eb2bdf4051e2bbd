# docs/production.md, docs/kubernetes.md and docs/backup.md have the procedures.
# Objects are named after the release, which is NAME below.

# Replaces the release's name as NAME. Set it in a dependency of another chart. It cannot change later.
fullnameOverride: ""

image:
  repository: conclave
  tag: "" # default: the chart's appVersion
  pullSecrets: [] # names of Secrets

# The number of nodes. In a running cluster, change it by one, after `member add` or `member remove`.
replicas: 3

# What a pod with an empty volume does: "new" bootstraps a cluster, and "existing" only joins one.
# "new" applies only until all pods have been ready. Scaling and recoveries require "existing".
clusterState: new

auth:
  # Require authentication from the first start, accept service account tokens with the audience
  # NAME.NAMESPACE.svc, and apply `config`. In a running cluster, this locks out clients without a user.
  # It has no default. With false, every client certificate has full access until you enable authentication.
  required:
  # Further entries of --auth-issuers, such as "name=ci,audience=conclave,url=https://issuer.example.com".
  issuers: []

# The file for `conclave apply`, which a Job runs as root after each change. The chart adds the users and
# roles "backup", "prometheus" and "outbox-OUTBOX", and the user "exec" with the role root, unless they are listed here.
# Set it as text, with --set-file config=FILE or "config: |". A mapping works too, but if Helm reuses values, it
# merges a mapping with the previous one, and so keeps what you have removed. Helm parses both forms: it keeps
# only the last of two equal keys, and reads no, 007 and 1.10 as other values unless they are quoted.
config:

# A Deployment of relays (docs/outbox.md) for each OUTBOX. It connects as the user "outbox-OUTBOX", with a
# certificate from cert-manager or the Secret NAME-outbox-OUTBOX.
outboxes: {}
#  billing:
#    url: postgres://relay@db.shop.svc/billing # the only required field
#    passwordSecret: billing-db # has the key "password"
#    caSecret: billing-db-ca # has the key "ca.crt"; requires and verifies TLS
#    namespace: default # in Conclave
#    keep: 168h # for `conclave outbox replay`; default: 72h
#    replicas: 2
#    resources: {} # default: backup.resources

# The chart rejects changes that endanger the running cluster.
guards:
  # `helm template` cannot see the cluster, so it renders these checks as ValidatingAdmissionPolicies, for
  # Kubernetes 1.30 or later. They are cluster-scoped. `helm install` and `helm upgrade` create none.
  admissionPolicy: true
  # With clusterState=new, a Job records in the ConfigMap NAME that the cluster exists. It needs a Role. With false,
  # set clusterState=existing once all pods are ready, or pods that lose their volumes can found an empty cluster.
  markFounded: true
  # Allow a rollout while a pod is not ready. That can cost the quorum until the rollout ends.
  allowUnready: false

# More flags for `conclave server` (docs/configuration.md), such as --finalize-after=0.
extraArgs: []

# Of a node, and of a restore Job. The node sizes its buffers from the memory limit; see "Sizing" in
# docs/operations.md.
resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

# The nodes' volumes. Kubernetes does not allow changing these in a StatefulSet.
storage:
  name: data # the prefix of the claims; a restore needs a new one
  size: 10Gi
  className: "" # default: the cluster's default class

zones:
  # The pod label that becomes --zone. Kubernetes 1.35 and later copy it from the pod's machine.
  podLabel: topology.kubernetes.io/zone
  # Leave a pod pending instead of spreading the pods unevenly over zones.
  required: false

# A Job sets this policy (docs/scaling.md) as the user "backup", or with auth.required as root.
# Placement cannot be disabled again.
placement:
  enabled: false
  replicas: 3
  repairAfter: 5m
  balance: true

tls:
  # Mount only the pod's own node key from the Secret NAME-nodes. Kubernetes does not update such
  # mounts, so a renewal needs a rolling restart. With false, it does not, but each pod has all keys.
  keyPerPod: true
  # A ConfigMap whose key ca.pem has all trusted CAs. Pods reload it. By default, a pod trusts only the CA
  # that came with its certificate, so cert-manager must never replace the CA's key.
  trustBundle: ""
  # Get all certificates from cert-manager's csi-driver instead of Secrets.
  certManager:
    enabled: false
    # A CA of this cluster alone. With auth.required and no name, the chart creates NAME-ca.
    issuer: {name: "", kind: Issuer, group: cert-manager.io}
    duration: 2160h

# Allows one voluntary eviction at a time.
disruptionBudget:
  enabled: true

# Restricts incoming traffic. Only nodes reach the peer port. The lists are NetworkPolicy peers, and
# an empty one allows none.
networkPolicy:
  enabled: false
  clients: # ports 7400 and 2379, besides the chart's own pods
    - podSelector: {}
  metrics: # port 7403, and 7400 for the PodMonitor
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}

# Objects of the Prometheus Operator.
monitoring:
  # With auth.required, it scrapes as the user "prometheus", with a certificate from cert-manager or the Secret
  # NAME-prometheus. Port 7403 needs no login, and so shows no names.
  podMonitor: false
  rules: false # they cover all clusters, so enable them in one release per Prometheus
  labels: {} # by which Prometheus selects both

backup:
  enabled: true
  schedule: "17 * * * *"
  deadlineSeconds: 3000
  keep: 24 # files on the volume
  storage: {size: 50Gi, className: ""}
  encryptTo: [] # age recipients (public keys)
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 256Mi}
  offsite:
    remote: "" # rclone's REMOTE:PATH; requires encryptTo
    secret: "" # has rclone.conf; default: NAME-rclone
    image: rclone/rclone:1.73.3 # needs a shell and a static rclone, which the backup's container runs
    resources: # with a remote, these apply to the backup
      requests: {cpu: 100m, memory: 128Mi}
      limits: {memory: 512Mi}

restore:
  # The name of a backup at backup.offsite.remote or, without one, on the backup volume. While it is
  # set, ALL NODES ARE STOPPED, and one Job per node restores it into a new volume.
  file: ""
  identitySecret: "" # has identity.txt, the age identity for an encrypted backup

# After permanent quorum loss, the name of the pod that runs alone with --force-new-cluster.
forceNewCluster: ""

# Of the nodes.
podAnnotations: {prometheus.io/scrape: "true", prometheus.io/port: "7403"}

# Of all pods.
podSecurityContext: {runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532} # on OpenShift, set each to null
nodeSelector: {}
tolerations: []
priorityClassName: ""
