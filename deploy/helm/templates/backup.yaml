{{- if .Values.backup.enabled }}
{{- $name := print (include "conclave.name" .) "-backup" }}
{{- $backup := .Values.backup }}
{{- /* The alert gets the period of the usual schedules. For others, it allows 26 hours. */}}
{{- $period := "" }}
{{- range $pattern, $value := dict `^(\d+ \* \* \* \*|@hourly)$` "1h" `^\*/(\d+) \* \* \* \*$` "${1}m" `^\d+ \*/(\d+) \* \* \*$` "${1}h" }}
{{- if regexMatch $pattern $backup.schedule }}{{ $period = regexReplaceAll $pattern $backup.schedule $value }}{{ end }}
{{- end }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ $name }}}
  annotations: {{ include "conclave.keep" $ }}
spec:
  {{- include "conclave.claim" $backup.storage | nindent 2 }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ $name }}}
spec:
  schedule: {{ quote $backup.schedule }}
  {{- if .Values.restore.file }}
  suspend: true
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: {{ int $backup.deadlineSeconds }}
      {{- if $backup.offsite.remote }}
      # rclone retries by itself. Another pod would save again, and push an older backup off the volume.
      podFailurePolicy:
        rules:
          - action: FailJob
            onExitCodes: {containerName: backup, operator: In, values: [6]}
      {{- end }}
      template:
        metadata:
          labels: {app.kubernetes.io/name: {{ $name }}}
        spec:
          restartPolicy: Never
          {{- include "conclave.pod" . | nindent 10 }}
          {{- if $backup.offsite.remote }}
          initContainers:
            - name: rclone
              image: {{ quote $backup.offsite.image }}
              command: [sh, -c, 'cp "$(command -v rclone)" "$0"', /scratch]
              {{- include "conclave.container" $backup.resources | nindent 14 }}
              volumeMounts:
                - {name: scratch, mountPath: /scratch}
          {{- end }}
          containers:
            - name: backup
              image: {{ include "conclave.image" . }}
              command: [conclave, snapshot, save, --all, --keep={{ int $backup.keep }}, {{ with $period }}--period={{ . }}, {{ end }}{{ range $backup.encryptTo }}--encrypt-to={{ . }}, {{ end }}/backups
                {{- /* This copies only complete, encrypted files, and never deletes or replaces one. */}}
                {{- with $backup.offsite.remote }}, --, /scratch/rclone, copy, --config=/etc/rclone/rclone.conf, --verbose, --immutable, "--include=/conclave-*.age", /backups, {{ quote . }}{{ end }}]
              {{- include "conclave.clientEnv" (list . "backup") | nindent 14 }}
              {{- include "conclave.container" (ternary $backup.resources $backup.offsite.resources (empty $backup.offsite.remote)) | nindent 14 }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                {{- include "conclave.clientMounts" . | nindent 16 }}
                {{- if $backup.offsite.remote }}
                - {name: scratch, mountPath: /scratch}
                - {name: rclone, mountPath: /etc/rclone, readOnly: true}
                {{- end }}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ $name }}}
            {{- include "conclave.clientVolumes" (list . "backup") | nindent 12 }}
            {{- if $backup.offsite.remote }}
            - {name: scratch, emptyDir: {}}
            {{- include "conclave.rcloneVolume" . | nindent 12 }}
            {{- end }}
{{- end }}
