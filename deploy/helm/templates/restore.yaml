{{- /* The arguments are the root and the node's name. */}}
{{- define "conclave.restorePod" -}}
{{- $node := last . }}
{{- with first . }}
{{- $restore := .Values.restore }}
{{- $remote := .Values.backup.offsite.remote -}}
restartPolicy: Never
{{ include "conclave.pod" . }}
# The Jobs are the first to use the new volumes, so they determine the nodes' zones.
{{ include "conclave.spread" (dict "name" (print (include "conclave.name" .) "-restore") "zones" .Values.zones) }}
{{- if $remote }}
initContainers:
  - name: download
    command: [rclone, copy, --verbose, --include=/{{ $restore.file }}, {{ quote $remote }}, /backups]
    {{- include "conclave.rclone" . | nindent 4 }}
{{- end }}
containers:
  - name: restore
    image: {{ include "conclave.image" . }}
    command:
      - conclave
      - snapshot
      - restore
      - /backups/{{ $restore.file }}
      - --data-dir=/var/lib/conclave
      - --name={{ $node }}
      - --initial-cluster={{ include "conclave.members" . }}
      {{- range .Values.extraArgs }}
      {{- if hasPrefix "--initial-cluster-token=" . }}
      - {{ quote . }}
      {{- end }}
      {{- end }}
      {{- if $restore.identitySecret }}
      - --identity=/etc/age/identity.txt
      {{- end }}
    env:
      - {name: TMPDIR, value: /scratch}
    {{- include "conclave.container" .Values.resources | nindent 4 }}
    volumeMounts:
      - {name: data, mountPath: /var/lib/conclave}
      - {name: backups, mountPath: /backups, readOnly: true}
      - {name: scratch, mountPath: /scratch}
      {{- if $restore.identitySecret }}
      - {name: identity, mountPath: /etc/age, readOnly: true}
      {{- end }}
volumes:
  - name: data
    persistentVolumeClaim: {claimName: {{ .Values.storage.name }}-{{ $node }}}
  - name: scratch
    emptyDir: {}
  - name: backups
    {{- if $remote }}
    emptyDir: {}
  {{- include "conclave.rcloneVolume" . | nindent 2 }}
    {{- else }}
    persistentVolumeClaim: {claimName: {{ include "conclave.name" . }}-backup}
    {{- end }}
  {{- with $restore.identitySecret }}
  - name: identity
    secret: {secretName: {{ quote . }}, defaultMode: 0440}
  {{- end }}
{{- end }}
{{- end }}

{{- if .Values.restore.file }}
{{- $name := print (include "conclave.name" .) "-restore" }}
{{- range $i := until (int .Values.replicas) }}
{{- $node := printf "%s-%d" (include "conclave.name" $) $i }}
{{- $pod := include "conclave.restorePod" (list $ $node) }}
---
# The StatefulSet finds this claim by its name after the restore.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $.Values.storage.name }}-{{ $node }}
  labels: {{ include "conclave.labels" $ }}
  annotations: {{ include "conclave.keep" $ }}
spec:
  {{- include "conclave.claim" $.Values.storage | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $i }}-{{ sha256sum $pod | trunc 8 }} # a Job cannot change, so a new one replaces it
  labels: {app.kubernetes.io/name: {{ $name }}}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {app.kubernetes.io/name: {{ $name }}}
    spec:
      {{- $pod | nindent 6 }}
{{- end }}
{{- end }}
