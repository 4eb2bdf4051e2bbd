{{- define "conclave.placementPod" -}}
restartPolicy: Never
{{ include "conclave.pod" . }}
containers:
  - name: placement
    image: {{ include "conclave.image" . }}
    {{- with .Values.placement }}
    command: [conclave, placement, set, --timeout=1m, --replicas={{ .replicas }}, --repair-after={{ .repairAfter }}, --balance={{ .balance }}]
    {{- end }}
    {{- include "conclave.jobEnv" . | nindent 4 }}
    {{- include "conclave.container" .Values.backup.resources | nindent 4 }}
    volumeMounts:
      - {name: certificates, mountPath: /etc/conclave, readOnly: true}
volumes:
  {{- include "conclave.jobCertificates" . | nindent 2 }}
{{- end }}

{{- if and .Values.placement.enabled (not .Values.restore.file) }}
{{- $name := print .Release.Name "-placement" }}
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
