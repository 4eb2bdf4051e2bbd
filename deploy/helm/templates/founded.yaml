{{- /*
Once all pods are ready, this Job adds the key FOUNDED to the nodes' ConfigMap, which overrides clusterState=new.
Otherwise, pods that have lost their volumes would found an empty cluster, and issue its tokens and IDs again.
*/}}
{{- define "conclave.foundedPod" -}}
{{- $name := include "conclave.name" . -}}
restartPolicy: Never
serviceAccountName: {{ $name }}-founded
{{ include "conclave.pod" . }}
containers:
  - name: mark
    image: {{ include "conclave.image" . }}
    command:
      - conclave
      - mark-founded
      - https://kubernetes.default.svc/apis/apps/v1/namespaces/$(NAMESPACE)/statefulsets/{{ $name }}
      - https://kubernetes.default.svc/api/v1/namespaces/$(NAMESPACE)/configmaps/{{ $name }}
      - /etc/conclave-account
    env:
      - name: NAMESPACE
        valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
    {{- include "conclave.container" .Values.backup.resources | nindent 4 }}
    volumeMounts:
      - {name: account, mountPath: /etc/conclave-account, readOnly: true}
volumes:
  - name: account
    projected:
      sources:
        - serviceAccountToken: {path: token}
        - configMap: {name: kube-root-ca.crt}
{{- end }}

{{- if and (eq .Values.clusterState "new") (dig "markFounded" true .Values.guards) }}
{{- $nodes := include "conclave.name" . }}
{{- $name := print $nodes "-founded" }}
{{- $pod := include "conclave.foundedPod" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ $name }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ $name }}}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $nodes }}], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $nodes }}], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ $name }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ sha256sum $pod | trunc 8 }} # a Job cannot change, so a new one replaces it
  labels: {app.kubernetes.io/name: {{ $name }}}
spec:
  backoffLimit: 10 # it fails while the API server is unreachable
  template:
    metadata:
      labels: {app.kubernetes.io/name: {{ $name }}}
    spec:
      {{- $pod | nindent 6 }}
{{- end }}
