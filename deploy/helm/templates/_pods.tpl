{{/* The only label of the nodes. A StatefulSet's selector cannot change, so neither may this. */}}
{{- define "conclave.labels" -}}
{app.kubernetes.io/name: {{ include "conclave.name" . }}}
{{- end }}

{{/* The value of --initial-cluster. */}}
{{- define "conclave.members" -}}
{{- $name := include "conclave.name" . }}
{{- range $i := until (int .Values.replicas) }}
{{- if $i }},{{ end }}{{ $name }}-{{ $i }}=https://{{ $name }}-{{ $i }}.{{ $name }}-nodes:7401
{{- end }}
{{- end }}

{{- define "conclave.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "conclave.podSecurity" -}}
{{- $given := dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 }}
{{- if kindIs "map" .Values.podSecurityContext }}
  {{- $given = .Values.podSecurityContext }}
{{- end }}
{{- $all := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- range $field, $value := $given }}
  {{- if not (kindIs "invalid" $value) }}
    {{- $_ := set $all $field $value }}
  {{- end }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "conclave.pod" -}}
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  {{- include "conclave.podSecurity" . | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. The argument is the container's resources. */}}
{{- define "conclave.container" -}}
resources:
  {{- toYaml . | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Spreads the pods with the label .name over zones and machines. .zones is the value of that name. */}}
{{- define "conclave.spread" -}}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" .zones.required }}
    labelSelector: {matchLabels: {app.kubernetes.io/name: {{ .name }}}}
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: {matchLabels: {app.kubernetes.io/name: {{ .name }}}}
{{- end }}

{{/* The spec of a claim with .size and .className. */}}
{{- define "conclave.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ .size }}}}
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* An rclone container, without its name and command. */}}
{{- define "conclave.rclone" -}}
image: {{ quote .Values.backup.offsite.image }}
env:
  - {name: RCLONE_CONFIG, value: /etc/rclone/rclone.conf}
{{ include "conclave.container" .Values.backup.offsite.resources }}
volumeMounts:
  - {name: backups, mountPath: /backups}
  - {name: rclone, mountPath: /etc/rclone, readOnly: true}
{{- end }}

{{- define "conclave.rcloneVolume" -}}
- name: rclone
  secret: {secretName: {{ .Values.backup.offsite.secret | default (print (include "conclave.name" .) "-rclone") | quote }}, defaultMode: 0440}
{{- end }}
