{{- range $outbox, $relay := .Values.outboxes }}
{{- $user := print "outbox-" $outbox }}
{{- $name := print (include "conclave.name" $) "-" $user }}
{{- if gt (len $name) 63 }}
  {{- fail (printf "outboxes.%s: shorten the name, because %s has more than 63 characters" $outbox $name) }}
{{- end }}
{{- /* The schema's error would print a password. */}}
{{- if or (not (regexMatch "^(postgres|postgresql|mysql|mariadb)://" $relay.url)) (regexMatch "^\\w+://[^@]*:.*@|[?&]password=" $relay.url) }}
  {{- fail (printf "outboxes.%s.url must look like postgres://USER@HOST/DATABASE or mysql://USER@HOST/DATABASE; put the password into passwordSecret" $outbox) }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ $name }}}
spec:
  replicas: {{ if $.Values.restore.file }}0{{ else }}{{ dig "replicas" 2 $relay }}{{ end }}
  minReadySeconds: 45 # a relay that cannot start exits, and then does not replace a working one
  selector: {matchLabels: {app.kubernetes.io/name: {{ $name }}}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: {{ $name }}}
    spec:
      {{- include "conclave.pod" $ | nindent 6 }}
      {{- include "conclave.spread" (dict "name" $name "zones" (dict "required" false)) | nindent 6 }}
      containers:
        - name: relay
          image: {{ include "conclave.image" $ }}
          command:
            - conclave
            - outbox
            - relay
            - --name={{ $outbox }}
            - --namespace={{ $relay.namespace | default "default" }}
            - {{ print "--database-url=" $relay.url | quote }}
            {{- with $relay.keep }}
            - --keep={{ . }}
            {{- end }}
            {{- if $relay.passwordSecret }}
            - --database-password-file=/etc/database-password/password
            {{- end }}
            {{- if $relay.caSecret }}
            - --database-cacert=/etc/database-ca/ca.crt
            {{- end }}
          {{- include "conclave.clientEnv" (list $ $user) | nindent 10 }}
          {{- include "conclave.container" ($relay.resources | default $.Values.backup.resources) | nindent 10 }}
          volumeMounts:
            {{- include "conclave.clientMounts" $ | nindent 12 }}
            {{- if $relay.passwordSecret }}
            - {name: database-password, mountPath: /etc/database-password, readOnly: true}
            {{- end }}
            {{- if $relay.caSecret }}
            - {name: database-ca, mountPath: /etc/database-ca, readOnly: true}
            {{- end }}
      volumes:
        {{- include "conclave.clientVolumes" (list $ $user) | nindent 8 }}
        {{- with $relay.passwordSecret }}
        - name: database-password
          secret: {secretName: {{ quote . }}, defaultMode: 0440, items: [{key: password, path: password}]}
        {{- end }}
        {{- with $relay.caSecret }}
        - name: database-ca
          secret: {secretName: {{ quote . }}, defaultMode: 0440, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
{{- end }}
