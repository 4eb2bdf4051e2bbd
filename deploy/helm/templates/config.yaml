{{- /* Validates `config` as text, and removes the anchors. The text may also be a values file that has only `config`. */}}
{{- define "conclave.configText" -}}
{{- $config := fromYaml . }}
{{- if $config.Error }}
  {{- fail (printf "config is not a YAML mapping; pass the file's content with --set-file config=FILE: %s" $config.Error) }}
{{- else if regexMatch "(?ms)^[^#\\s-].*^---.*^[^#\\s-]" . }}
  {{- fail "config has a second YAML document: merge it into the first" }}
{{- end }}
{{- if eq (keys $config | join ",") "config" }}
  {{- $config = $config.config | default dict }}
{{- end }}
{{- range $key := keys $config }}
  {{- if hasPrefix "x-" $key }}
    {{- $_ := unset $config $key }}
  {{- else if not (has $key (list "version" "prune" "namespaces" "roles" "users")) }}
    {{- fail (printf "config has the unknown field %q; the fields are version, prune, namespaces, roles and users" $key) }}
  {{- end }}
{{- end }}
{{- toYaml $config }}
{{- end }}

{{- /* The file for `conclave apply`: the value `config`, with the chart's own users and roles. */}}
{{- define "conclave.config" -}}
{{- $own := dict
  "users" (dict "backup" (dict "roles" (list "backup")) "exec" (dict "roles" (list "root")))
  "roles" (dict "backup" (list (dict "namespace" "*" "resource" "backup" "rights" (list "read")))) }}
{{- if .Values.monitoring.podMonitor }}
  {{- $reads := list }}
  {{- range list "mutex" "election" "queue" "service" "lease" }}
    {{- $reads = append $reads (dict "namespace" "*" "resource" . "rights" (list "read")) }}
  {{- end }}
  {{- $_ := set $own.users "prometheus" (dict "roles" (list "prometheus")) }}
  {{- $_ := set $own.roles "prometheus" $reads }}
{{- end }}
{{- range $outbox, $relay := .Values.outboxes }}
  {{- $user := print "outbox-" $outbox }}
  {{- $namespace := $relay.namespace | default "default" }}
  {{- $_ := set $own.users $user (dict "roles" (list $user)) }}
  {{- $_ := set $own.roles $user (list
    (dict "namespace" $namespace "resource" "key" "prefix" (printf "outbox/%s/" $outbox) "rights" (list "read" "write"))
    (dict "namespace" $namespace "resource" "queue" "rights" (list "write"))) }}
{{- end }}
{{- $config := .Values.config | default dict }}
{{- if kindIs "string" $config }}
  {{- $config = include "conclave.configText" $config | fromYaml }}
{{- end }}
{{- $config = merge (deepCopy $config) (dict "version" 1) }}
{{- range $kind, $entries := $own }}
  {{- range $key, $entry := get $config $kind | default dict }}
    {{- $_ := set $entries $key $entry }}
  {{- end }}
  {{- $_ := set $config $kind $entries }}
{{- end }}
{{- toYaml $config }}
{{- end }}

{{- define "conclave.configPod" -}}
restartPolicy: Never
{{ include "conclave.pod" . }}
containers:
  - name: apply
    image: {{ include "conclave.image" . }}
    command: [conclave, apply, --timeout=1m, -f, /etc/conclave-config/config.yaml]
    {{- include "conclave.clientEnv" (list . "root") | nindent 4 }}
    {{- include "conclave.container" .Values.backup.resources | nindent 4 }}
    volumeMounts:
      - {name: config, mountPath: /etc/conclave-config, readOnly: true}
      {{- include "conclave.clientMounts" . | nindent 6 }}
volumes:
  - name: config
    configMap: {name: {{ include "conclave.name" . }}-config-{{ include "conclave.config" . | sha256sum | trunc 8 }}}
  {{- include "conclave.clientVolumes" (list . "root") | nindent 2 }}
{{- end }}

{{- if and .Values.auth.required (not .Values.restore.file) }}
{{- $name := print (include "conclave.name" .) "-config" }}
{{- $config := include "conclave.config" . }}
{{- $pod := include "conclave.configPod" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-{{ sha256sum $config | trunc 8 }} # so that a kubelet's cache cannot give a new Job the old file
  labels: {app.kubernetes.io/name: {{ $name }}}
data:
  config.yaml: |
    {{- $config | nindent 4 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ sha256sum $pod | trunc 8 }} # a Job cannot change, so a new one replaces it
  labels: {app.kubernetes.io/name: {{ $name }}}
spec:
  backoffLimit: 10 # it fails until the nodes are ready
  template:
    metadata:
      labels: {app.kubernetes.io/name: {{ $name }}}
    spec:
      {{- $pod | nindent 6 }}
{{- end }}
