{{/*
A volume in which cert-manager's csi-driver keeps ca.pem, FILE.pem and FILE-key.pem. The arguments are
the root, FILE, and the attributes of the certificate.

Certificate objects would not do: the pods of a StatefulSet share their volumes' definitions, so each
would either see all keys or, through a subPath, miss renewals.
*/}}
{{- define "conclave.issued" -}}
{{- $config := (index . 0).Values.tls.certManager }}
{{- $file := index . 1 -}}
csi:
  driver: csi.cert-manager.io
  readOnly: true
  volumeAttributes:
    csi.cert-manager.io/issuer-name: {{ quote $config.issuer.name }}
    csi.cert-manager.io/issuer-kind: {{ quote $config.issuer.kind }}
    csi.cert-manager.io/issuer-group: {{ quote $config.issuer.group }}
    csi.cert-manager.io/duration: {{ $config.duration }}
    csi.cert-manager.io/fs-group: "65532"
    csi.cert-manager.io/ca-file: ca.pem
    csi.cert-manager.io/certificate-file: {{ $file }}.pem
    csi.cert-manager.io/privatekey-file: {{ $file }}-key.pem
    {{- range $key, $value := index . 2 }}
    csi.cert-manager.io/{{ $key }}: {{ quote $value }}
    {{- end }}
{{- end }}

{{/* Like `conclave cert node`. */}}
{{- define "conclave.issuedNode" -}}
{{ include "conclave.issued" (list . "node" (dict
  "common-name" "${POD_NAME}"
  "uri-sans" "conclave:node:${POD_NAME}"
  "dns-names" (printf "${POD_NAME}.%[1]s-nodes.%[2]s.svc,%[1]s.%[2]s.svc,%[1]s" .Release.Name .Release.Namespace)
  "ip-sans" "127.0.0.1"
  "key-usages" "digital signature,server auth,client auth")) }}
{{- end }}

{{/* Like `conclave cert client`. The arguments are the root and the user. */}}
{{- define "conclave.issuedClient" -}}
{{ include "conclave.issued" (append . (dict "common-name" (last .) "key-usages" "digital signature,client auth")) }}
{{- end }}

{{/* The variables and the volume with which a Job connects as the user "backup". */}}
{{- define "conclave.jobEnv" -}}
env:
  - {name: CONCLAVE_ENDPOINTS, value: "https://{{ .Release.Name }}:7400"}
  - {name: CONCLAVE_CACERT, value: /etc/conclave/ca.pem}
  - {name: CONCLAVE_CERT, value: /etc/conclave/backup.pem}
  - {name: CONCLAVE_KEY, value: /etc/conclave/backup-key.pem}
{{- end }}

{{- define "conclave.jobCertificates" -}}
- name: certificates
  {{- if .Values.tls.certManager.enabled }}
  {{- include "conclave.issuedClient" (list . "backup") | nindent 2 }}
  {{- else }}
  secret: {secretName: {{ .Release.Name }}-backup, defaultMode: 0440}
  {{- end }}
{{- end }}
