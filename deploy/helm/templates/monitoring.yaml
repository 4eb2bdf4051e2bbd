{{- $labels := merge (include "conclave.labels" . | fromYaml) (.Values.monitoring.labels | default dict) }}
{{- $name := include "conclave.name" . }}
{{- $issued := .Values.tls.certManager.enabled }}
{{- if and .Values.monitoring.podMonitor .Values.auth.required $issued }}
---
# Prometheus runs elsewhere, so it needs its certificate in a Secret.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-prometheus
  labels: {{ include "conclave.labels" . }}
spec:
  commonName: prometheus
  secretName: {{ $name }}-prometheus
  duration: {{ .Values.tls.certManager.duration }}
  usages: [digital signature, client auth]
  issuerRef: {{ include "conclave.issuer" . }}
{{- end }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "conclave.name" . }}
  labels: {{ toJson $labels }}
spec:
  selector: {matchLabels: {{ include "conclave.labels" . }}}
  podMetricsEndpoints:
    {{- if .Values.auth.required }}
    {{- $secret := print $name "-prometheus" }}
    - port: client
      scheme: https
      tlsConfig:
        serverName: {{ $name }}.{{ .Release.Namespace }}.svc
        {{- if .Values.tls.trustBundle }}
        ca: {configMap: {name: {{ quote .Values.tls.trustBundle }}, key: ca.pem}}
        {{- else }}
        ca: {secret: {name: {{ $secret }}, key: {{ ternary "ca.crt" "ca.pem" $issued }}}}
        {{- end }}
        cert: {secret: {name: {{ $secret }}, key: {{ ternary "tls.crt" "prometheus.pem" $issued }}}}
        keySecret: {name: {{ $secret }}, key: {{ ternary "tls.key" "prometheus-key.pem" $issued }}}
    {{- else }}
    - port: metrics
    {{- end }}
      relabelings:
        # The alert rules expect one job per cluster, with "conclave" in its name.
        - {action: replace, targetLabel: job, replacement: conclave/{{ .Release.Namespace }}/{{ include "conclave.name" . }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "conclave.name" . }}
  labels: {{ toJson $labels }}
spec:
  groups:
    {{- $groups := (.Files.Get "alerts.yaml" | fromYaml).groups }}
    {{- required "the chart's alerts.yaml must be a link to deploy/monitoring/alerts.yaml, or a copy" $groups | toYaml | nindent 4 }}
{{- end }}
