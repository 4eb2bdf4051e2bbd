{{/*
`helm upgrade --reuse-values` omits the defaults that are newer than the installation. So the templates must
tolerate the absence of any value that the last release lacks.
*/}}

{{/* The name of the nodes' objects, and the prefix of all others. */}}
{{- define "conclave.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{/* Not empty if `lookup` cannot see the cluster, as under `helm template`. Otherwise, even an empty list has fields. */}}
{{- define "conclave.offline" -}}
{{ if not (lookup "batch/v1" "Job" .Release.Namespace "") }}true{{ end }}
{{- end }}

{{/* Not empty if admission.yaml takes the place of the checks that need `lookup`. */}}
{{- define "conclave.admission" -}}
{{ if and .Values.guards.admissionPolicy (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}{{ include "conclave.offline" . }}{{ end }}
{{- end }}

{{/* The annotations from which admission.yaml reads the values. */}}
{{- define "conclave.intent" -}}
conclave/mode: {{ if .Values.restore.file }}restore{{ else if .Values.forceNewCluster }}force{{ else }}run{{ end }}
conclave/cluster-state: {{ .Values.clusterState }}
conclave/members: {{ quote .Values.replicas }}
conclave/storage: {{ quote .Values.storage.name }}
conclave/allow-unready: {{ quote .Values.guards.allowUnready }}
{{- end }}

{{/* The annotations of an object that neither Helm nor Argo CD may delete. */}}
{{- define "conclave.keep" -}}
{helm.sh/resource-policy: keep, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
{{- end }}

{{/* The messages of the guards that checks.yaml and admission.yaml both implement. */}}
{{- define "conclave.guards" -}}
exists: "the cluster exists, but clusterState is new: set clusterState=existing or, with helm upgrade, pass --reset-then-reuse-values"
scaleNew: "changing replicas requires clusterState=existing"
scaleByOne: "replicas differs too much from the running cluster: change it by one, after `member add` or `member remove`"
newVolumes: "a restore needs new volumes: set storage.name to a name that has not been used"
stopFirst: "forceNewCluster can lose writes. If the quorum is permanently lost, first stop all nodes with `kubectl delete statefulset {{ include "conclave.name" . }}`"
unready: "a pod is not ready, and this change would restart another one: wait for it or, if the change is the repair, set guards.allowUnready=true"
{{- end }}
