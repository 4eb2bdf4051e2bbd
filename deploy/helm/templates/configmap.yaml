# Changing these settings restarts no pod. The initial cluster applies only to an empty volume.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "conclave.labels" . }}
data:
  CONCLAVE_INITIAL_CLUSTER: {{ include "conclave.members" . }}
  CONCLAVE_INITIAL_CLUSTER_STATE: {{ .Values.clusterState }} # change to "existing" once all pods are ready
  {{- if .Values.forceNewCluster }}
  CONCLAVE_FORCE_NEW_CLUSTER: "true"
  {{- end }}
