{{- /* Rejects what values.schema.json cannot check or explain. This file renders no object. */}}
{{- $name := include "conclave.name" . }}
{{- $v := .Values }}
{{- $replicas := int $v.replicas }}

{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $name) }}
  {{- fail "fullnameOverride or, without it, the release name must start with a letter, not end with a dash, and have at most 40 lowercase letters, digits and dashes" }}
{{- end }}
{{- /* A parent chart usually takes the release's name if that contains its own. Renaming by default would orphan installations. */}}
{{- $parent := splitList "/" .Template.BasePath | first }}
{{- if and (contains "/charts/" .Template.BasePath) (not $v.fullnameOverride) (contains $parent $name) (not (contains "conclave" $parent)) }}
  {{- if not (lookup "v1" "Service" .Release.Namespace (print $name "-nodes")) }}
    {{- fail (printf "Conclave's objects would be named %[1]s, like those of the parent chart: set %[2]s.fullnameOverride=%[1]s-conclave or, if Conclave is already installed, to %[1]s" $name .Chart.Name) }}
  {{- end }}
{{- end }}
{{- if eq (toString $v.enabled) "false" }}
  {{- fail "enabled=false works only through a parent chart's `condition: conclave.enabled`" }}
{{- end }}
{{- if not (kindIs "bool" $v.auth.required) }}
  {{- fail "set auth.required: true for a new cluster, or false to keep an installation that has not set it" }}
{{- end }}
{{- if and (or $v.config $v.auth.issuers) (not $v.auth.required) }}
  {{- fail "config and auth.issuers require auth.required=true" }}
{{- end }}
{{- if regexMatch ":[^/]*$" $v.image.repository }}
  {{- fail "image.repository has a tag: move it to image.tag" }}
{{- end }}
{{- range $v.extraArgs }}
  {{- if regexMatch "^--(name|data-dir|config-file|initial-cluster|initial-cluster-state|force-new-cluster)(=|$)" . }}
    {{- fail (printf "extraArgs: remove %s, because the chart manages the nodes' identity and membership" .) }}
  {{- else if and $v.auth.required (regexMatch "^--auth-(issuers|required)(=|$)" .) }}
    {{- fail "extraArgs: use auth.issuers and auth.required instead of their flags" }}
  {{- end }}
{{- end }}
{{- if has $v.storage.name (list "certificates" "exec" (and $v.tls.trustBundle "trust") (and $v.auth.required "issuer")) }}
  {{- fail "storage.name is the name of another volume: choose a different one" }}
{{- end }}
{{- if and $v.tls.certManager.enabled (not $v.tls.certManager.issuer.name) (not $v.auth.required) }}
  {{- fail "tls.certManager.enabled requires tls.certManager.issuer.name, or auth.required=true, with which the chart creates a CA" }}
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
{{- $guards := include "conclave.guards" . | fromYaml }}
{{- if and $v.restore.file (eq $v.storage.name "data") (include "conclave.offline" .) }}
  {{- fail $guards.newVolumes }}
{{- end }}

{{- /* The rest compares with the running release. Under `helm template`, admission.yaml does. `helm rollback` skips it. */}}
{{- $config := (lookup "v1" "ConfigMap" .Release.Namespace $name).data | default dict }}
{{- if and (eq (get $config "CONCLAVE_INITIAL_CLUSTER_STATE") "existing") (eq $v.clusterState "new") }}
  {{- fail $guards.exists }}
{{- end }}
{{- $members := len (splitList "," (get $config "CONCLAVE_INITIAL_CLUSTER")) }}
{{- if and $config (ne $replicas $members) (not $v.restore.file) }}
  {{- if eq $v.clusterState "new" }}
    {{- fail $guards.scaleNew }}
  {{- else if or (gt $replicas (add1 $members)) (lt $replicas (sub $members 1)) }}
    {{- fail $guards.scaleByOne }}
  {{- end }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $claim := (first .spec.volumeClaimTemplates).metadata.name }}
  {{- if $v.restore.file }}
    {{- if eq $claim $v.storage.name }}
      {{- fail $guards.newVolumes }}
    {{- end }}
  {{- else if and $v.forceNewCluster (gt (int .spec.replicas) 1) }}
    {{- fail $guards.stopFirst }}
  {{- else if ne (dig "metadata" "annotations" "conclave/template" "" .) (include "conclave.node" $ | sha256sum | trunc 16) }}
    {{- /* A rollout ignores unready pods with lower numbers. One that is stuck at its first pod can be corrected. */}}
    {{- $unready := sub .spec.replicas (int .status.readyReplicas) }}
    {{- $stuck := and (eq $unready 1) (eq (int .status.updatedReplicas) 1) }}
    {{- if and (gt $unready 0) .status.readyReplicas (not $stuck) (not $v.guards.allowUnready) }}
      {{- fail $guards.unready }}
    {{- end }}
  {{- end }}
{{- else }}
  {{- if and .Release.IsInstall (eq $v.clusterState "new") (eq $v.storage.name "data") }}
    {{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
      {{- $prefix := trimSuffix (print "-" $name "-0") .metadata.name }}
      {{- if and (eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) $name) (not (has $prefix (list "data" .metadata.name))) }}
        {{- fail (printf "the claim %s is from an earlier installation: install with its values, including storage.name and clusterState=existing, or delete its claims" .metadata.name) }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
    {{- if and (not $v.restore.file) (eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) (print $name "-restore")) (not .status.succeeded) }}
      {{- if hasPrefix (printf "%s-%s-" $v.storage.name $name) (first .spec.template.spec.volumes).persistentVolumeClaim.claimName }}
        {{- fail "a restore Job has not succeeded: wait for it, repeat it, or return to the previous storage.name" }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
