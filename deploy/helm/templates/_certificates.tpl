{{/* The reference to cert-manager's issuer, as JSON. */}}
{{- define "conclave.issuer" -}}
{{- $issuer := .Values.tls.certManager.issuer }}
{{- ternary (dict "name" (print (include "conclave.name" .) "-ca") "kind" "Issuer" "group" "cert-manager.io") $issuer (empty $issuer.name) | toJson }}
{{- end }}

{{/*
A volume in which cert-manager's csi-driver keeps ca.pem, FILE.pem and FILE-key.pem. The arguments are
the root, FILE, and the attributes of the certificate.

Certificate objects would not do: the pods of a StatefulSet share their volumes' definitions, so each
would either see all keys or, through a subPath, miss renewals.
*/}}
{{- define "conclave.issued" -}}
{{- $config := (index . 0).Values.tls.certManager }}
{{- $issuer := include "conclave.issuer" (first .) | fromJson }}
{{- $file := index . 1 -}}
csi:
  driver: csi.cert-manager.io
  readOnly: true
  volumeAttributes:
    csi.cert-manager.io/issuer-name: {{ quote $issuer.name }}
    csi.cert-manager.io/issuer-kind: {{ quote $issuer.kind }}
    csi.cert-manager.io/issuer-group: {{ quote $issuer.group }}
    csi.cert-manager.io/duration: {{ $config.duration }}
    {{- with (include "conclave.podSecurity" (first .) | fromYaml).fsGroup }}
    csi.cert-manager.io/fs-group: {{ int . | quote }}
    {{- end }}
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
  "dns-names" (printf "${POD_NAME}.%[1]s-nodes.%[2]s.svc,%[1]s.%[2]s.svc,%[1]s" (include "conclave.name" .) .Release.Namespace)
  "ip-sans" "127.0.0.1"
  "key-usages" "digital signature,server auth,client auth")) }}
{{- end }}

{{/* Like `conclave cert client`. The arguments are the root and the user. */}}
{{- define "conclave.issuedClient" -}}
{{ include "conclave.issued" (append . (dict "common-name" (last .) "key-usages" "digital signature,client auth")) }}
{{- end }}

{{/* The file with the trusted CAs. */}}
{{- define "conclave.caFile" -}}
/etc/conclave{{ if .Values.tls.trustBundle }}-trust{{ end }}/ca.pem
{{- end }}

{{/* The variables with which a pod connects as a client. The arguments are the root and the user. */}}
{{- define "conclave.clientEnv" -}}
env:
  - {name: CONCLAVE_ENDPOINTS, value: "https://{{ include "conclave.name" (first .) }}:7400"}
  - {name: CONCLAVE_CACERT, value: {{ include "conclave.caFile" (first .) }}}
  - {name: CONCLAVE_CERT, value: /etc/conclave/{{ last . }}.pem}
  - {name: CONCLAVE_KEY, value: /etc/conclave/{{ last . }}-key.pem}
{{- end }}

{{- define "conclave.clientMounts" -}}
- {name: certificates, mountPath: /etc/conclave, readOnly: true}
{{- if .Values.tls.trustBundle }}
- {name: trust, mountPath: /etc/conclave-trust, readOnly: true}
{{- end }}
{{- end }}

{{/* The arguments are the root and the user. */}}
{{- define "conclave.clientVolumes" -}}
- name: certificates
  {{- if (first .).Values.tls.certManager.enabled }}
  {{- include "conclave.issuedClient" . | nindent 2 }}
  {{- else }}
  secret: {secretName: {{ include "conclave.name" (first .) }}-{{ last . }}, defaultMode: 0440}
  {{- end }}
{{- with (first .).Values.tls.trustBundle }}
- name: trust
  configMap: {name: {{ quote . }}}
{{- end }}
{{- end }}
