# Changing these settings restarts no pod. The initial cluster applies only to an empty volume.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "conclave.name" . }}
  labels: {{ include "conclave.labels" . }}
  {{- if include "conclave.admission" . }}
  annotations:
    argocd.argoproj.io/sync-wave: "-1" # so that a rejection stops the sync before it prunes or replaces anything
    {{- include "conclave.intent" . | nindent 4 }}
  {{- end }}
data:
  CONCLAVE_INITIAL_CLUSTER: {{ include "conclave.members" . }}
  CONCLAVE_INITIAL_CLUSTER_STATE: {{ .Values.clusterState }} # the key FOUNDED, which a Job adds, overrides it
  {{- if and .Values.forceNewCluster (include "conclave.admission" .) }}
  FORCE_NEW_CLUSTER: "true" # has no effect unless the policy admits the StatefulSet that refers to it
  {{- else if .Values.forceNewCluster }}
  CONCLAVE_FORCE_NEW_CLUSTER: "true"
  {{- end }}
