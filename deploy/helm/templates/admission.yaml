{{- /*
Without `lookup`, the API server makes the comparisons at the end of checks.yaml, each with the object's
previous version. The policy has no paramKind: once the last binding of a built-in kind has been deleted, the
API server never updates its cache of that kind (kubernetes/kubernetes#130887).
*/}}
{{- if include "conclave.admission" . }}
{{- $name := include "conclave.name" . }}
{{- $policy := printf "conclave.%s.%s.nodes" .Release.Namespace $name }}
{{- $guards := include "conclave.guards" . | fromYaml }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels: {{ include "conclave.labels" . }}
  annotations: {argocd.argoproj.io/sync-wave: "-2"}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels: {{ include "conclave.labels" . }}
  annotations: {argocd.argoproj.io/sync-wave: "-2"}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}}
    objectSelector: {matchLabels: {app.kubernetes.io/name: {{ $name }}}}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [configmaps], operations: [UPDATE]}
      - {apiGroups: [apps], apiVersions: [v1], resources: [statefulsets], operations: [UPDATE]}
  matchConditions:
    - name: guarded
      expression: "object.metadata.?annotations[?'conclave/mode'].hasValue() && !has(object.metadata.deletionTimestamp)"
  # The previous version may lack the annotations.
  variables:
    - {name: old, expression: "dyn(oldObject)"}
    - {name: nodes, expression: "request.kind.kind == 'StatefulSet'"}
    - {name: mode, expression: "object.metadata.annotations['conclave/mode']"}
    - {name: state, expression: "object.metadata.annotations['conclave/cluster-state']"}
    - {name: ready, expression: "variables.old.status.?readyReplicas.orValue(0)"}
    - name: added
      expression: >-
        int(object.metadata.annotations['conclave/members']) - (variables.nodes ?
        int(variables.old.metadata.?annotations[?'conclave/members'].orValue(variables.old.spec.replicas)) :
        size(variables.old.data.CONCLAVE_INITIAL_CLUSTER.split(',')))
  validations:
    - expression: >-
        variables.state == 'existing' ||
        variables.old.?data.CONCLAVE_INITIAL_CLUSTER_STATE.or(variables.old.metadata.?annotations[?'conclave/cluster-state']).orValue('new') == 'new'
      message: {{ quote $guards.exists }}
    - expression: "variables.state == 'existing' || variables.added == 0"
      message: {{ quote $guards.scaleNew }}
    - expression: "variables.mode == 'restore' || variables.added in [-1, 0, 1]"
      message: {{ quote $guards.scaleByOne }}
    - expression: >-
        variables.mode != 'restore' || variables.old.metadata.?annotations[?'conclave/mode'].orValue('') == 'restore' ||
        variables.old.metadata.?annotations[?'conclave/storage'].orValue('') != object.metadata.annotations['conclave/storage']
      message: {{ quote $guards.newVolumes }}
    - expression: "!variables.nodes || variables.mode != 'force' || variables.old.spec.replicas <= 1"
      message: {{ quote $guards.stopFirst }}
    - expression: >-
        !variables.nodes || variables.mode != 'run' ||
        object.metadata.annotations['conclave/allow-unready'] == 'true' ||
        dyn(object).spec.template == variables.old.spec.template ||
        variables.ready == 0 || variables.ready >= variables.old.spec.replicas ||
        (variables.ready == variables.old.spec.replicas - 1 && variables.old.status.?updatedReplicas.orValue(0) == 1)
      message: {{ quote $guards.unready }}
{{- end }}
