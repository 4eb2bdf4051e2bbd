{{- if .Values.networkPolicy.enabled }}
{{- $name := include "conclave.name" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{ include "conclave.labels" . }}
spec:
  podSelector: {matchLabels: {{ include "conclave.labels" . }}}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7401}]
      from:
        - podSelector: {matchLabels: {{ include "conclave.labels" . }}}
    - ports: [{port: 7400}, {port: 2379}]
      from:
        {{- $own := list "" "-backup" "-placement" }}
        {{- if .Values.auth.required }}{{ $own = append $own "-config" }}{{ end }}
        {{- range $outbox, $_ := .Values.outboxes }}{{ $own = append $own (print "-outbox-" $outbox) }}{{ end }}
        {{- range $own }}
        - podSelector: {matchLabels: {app.kubernetes.io/name: {{ $name }}{{ . }}}}
        {{- end }}
        {{- with .Values.networkPolicy.clients }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- /* A rule without peers would allow all. */}}
    {{- with .Values.networkPolicy.metrics }}
    - ports: [{port: 7403}{{ if and $.Values.monitoring.podMonitor $.Values.auth.required }}, {port: 7400}{{ end }}]
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
