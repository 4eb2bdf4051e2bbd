{{- /* Rejects what values.schema.json cannot check or explain. This file renders no object. */}}
{{- $name := .Release.Name }}
{{- $v := .Values }}
{{- $replicas := int $v.replicas }}

{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) }}
  {{- fail "the release name must start with a letter, and have at most 40 letters, digits and dashes" }}
{{- end }}
{{- if regexMatch ":[^/]*$" $v.image.repository }}
  {{- fail "image.repository has a tag: move it to image.tag" }}
{{- end }}
{{- range $v.extraArgs }}
  {{- if regexMatch "^--(name|data-dir|config-file|initial-cluster|initial-cluster-state|force-new-cluster)(=|$)" . }}
    {{- fail (printf "extraArgs: remove %s, because the chart manages the nodes' identity and membership" .) }}
  {{- end }}
{{- end }}
{{- if has $v.storage.name (list "certificates" "exec") }}
  {{- fail "storage.name is the name of another volume: choose a different one" }}
{{- end }}
{{- if and $v.tls.certManager.enabled (not $v.tls.certManager.issuer.name) }}
  {{- fail "tls.certManager.enabled requires tls.certManager.issuer.name" }}
{{- end }}
{{- if and $v.placement.enabled (gt (int $v.placement.replicas) $replicas) }}
  {{- fail "placement.replicas exceeds replicas: add nodes first" }}
{{- end }}
{{- range $v.backup.encryptTo }}
  {{- /* The schema's error would print a private key. */}}
  {{- if not (regexMatch "^age1[a-z0-9]{58,}$" .) }}
    {{- fail "backup.encryptTo takes age public keys (age1...), which `age-keygen -y` prints" }}
  {{- end }}
{{- end }}
{{- with $v.backup.offsite.remote }}
  {{- if not (regexMatch "^\\w[\\w.+@ -]*:" .) }}
    {{- fail "backup.offsite.remote must be REMOTE:PATH, with a remote of rclone.conf" }}
  {{- else if contains "://" . }}
    {{- fail "backup.offsite.remote is not a URL: write REMOTE:PATH, with a remote of rclone.conf" }}
  {{- else if and $v.backup.enabled (not $v.backup.encryptTo) }}
    {{- fail "backup.offsite.remote requires backup.encryptTo, because a backup contains all data and password hashes" }}
  {{- end }}
{{- end }}
{{- with $v.restore.file }}
  {{- if not (regexMatch "^\\w[\\w.-]*$" .) }}
    {{- fail "restore.file must be the name of one file, without a directory" }}
  {{- else if and (hasSuffix ".age" .) (not $v.restore.identitySecret) }}
    {{- fail "restore.file is encrypted: set restore.identitySecret" }}
  {{- else if $v.forceNewCluster }}
    {{- fail "set either restore.file or forceNewCluster" }}
  {{- end }}
{{- end }}
{{- with $v.forceNewCluster }}
  {{- if not (contains (printf ",%s=" .) (print "," (include "conclave.members" $))) }}
    {{- fail (printf "forceNewCluster must be a pod's name, from %s-0 to %s-%d" $name $name (sub $replicas 1)) }}
  {{- end }}
{{- end }}
{{- if and (or $v.restore.file $v.forceNewCluster) (eq $v.clusterState "new") }}
  {{- fail "a recovery requires clusterState=existing, so that empty volumes cannot become a new cluster" }}
{{- end }}

{{- /* The rest compares with the running release. `helm template` and `helm rollback` skip it. */}}
{{- $config := (lookup "v1" "ConfigMap" .Release.Namespace $name).data | default dict }}
{{- if and (eq (get $config "CONCLAVE_INITIAL_CLUSTER_STATE") "existing") (eq $v.clusterState "new") }}
  {{- fail "the cluster exists, but clusterState is new: pass --reset-then-reuse-values, or all of your values with clusterState=existing" }}
{{- end }}
{{- $members := len (splitList "," (get $config "CONCLAVE_INITIAL_CLUSTER")) }}
{{- if and $config (ne $replicas $members) (not $v.restore.file) }}
  {{- if eq $v.clusterState "new" }}
    {{- fail "changing replicas requires clusterState=existing" }}
  {{- else if or (gt $replicas (add1 $members)) (lt $replicas (sub $members 1)) }}
    {{- fail (printf "replicas would go from %d to %d: change it by one, after `member add` or `member remove`" $members $replicas) }}
  {{- end }}
{{- end }}
{{- with (lookup "apps/v1" "StatefulSet" .Release.Namespace $name).spec }}
  {{- $claim := (first .volumeClaimTemplates).metadata.name }}
  {{- if $v.restore.file }}
    {{- if eq $claim $v.storage.name }}
      {{- fail (printf "a restore needs new volumes: set storage.name to something other than %s" $claim) }}
    {{- end }}
  {{- else if and $v.forceNewCluster (gt (int .replicas) 1) }}
    {{- fail (printf "forceNewCluster can lose writes. If the quorum is permanently lost, first stop all nodes with `kubectl delete statefulset %s`" $name) }}
  {{- end }}
{{- else }}
  {{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
    {{- if and (not $v.restore.file) (eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) (print $name "-restore")) (not .status.succeeded) }}
      {{- if hasPrefix (printf "%s-%s-" $v.storage.name $name) (first .spec.template.spec.volumes).persistentVolumeClaim.claimName }}
        {{- fail (printf "the Job %s has not succeeded: wait for it, repeat it, or return to the previous storage.name" .metadata.name) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
