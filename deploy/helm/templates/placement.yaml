{{- define "conclave.placementPod" -}}
{{- $user := ternary "backup" "root" (not .Values.auth.required) -}}
restartPolicy: Never
{{ include "conclave.pod" . }}
containers:
  - name: placement
    image: {{ include "conclave.image" . }}
    {{- with .Values.placement }}
    command: [conclave, placement, set, --timeout=1m, --replicas={{ .replicas }}, --repair-after={{ .repairAfter }}, --balance={{ .balance }}]
    {{- end }}
    {{- include "conclave.clientEnv" (list . $user) | nindent 4 }}
    {{- include "conclave.container" .Values.backup.resources | nindent 4 }}
    volumeMounts:
      {{- include "conclave.clientMounts" . | nindent 6 }}
volumes:
  {{- include "conclave.clientVolumes" (list . $user) | nindent 2 }}
{{- end }}

{{- if and .Values.placement.enabled (not .Values.restore.file) }}
{{- $name := print (include "conclave.name" .) "-placement" }}
{{- $pod := include "conclave.placementPod" . }}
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
