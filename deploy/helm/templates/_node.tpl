{{/* The template of the nodes' pods. A change restarts them. */}}
{{- define "conclave.node" -}}
{{- $name := include "conclave.name" . }}
{{- $issued := .Values.tls.certManager.enabled }}
{{- $node := ternary "node" "$(NAME)" (or $issued .Values.tls.keyPerPod) }}
{{- $exec := ternary "/etc/conclave-exec" "/etc/conclave" $issued -}}
metadata:
  labels: {{ include "conclave.labels" . }}
  {{- with .Values.podAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "conclave.pod" . | nindent 2 }}
  {{- include "conclave.spread" (dict "name" $name "zones" .Values.zones) | nindent 2 }}
  containers:
    - name: conclave
      image: {{ include "conclave.image" . }}
      command:
        - conclave
        - server
        - --name=$(NAME)
        - --zone=$(ZONE)
        - --data-dir=/var/lib/conclave
        - --listen-peer-urls=https://0.0.0.0:7401
        - --initial-advertise-peer-urls=https://$(NAME).{{ $name }}-nodes:7401
        - --peer-cert-file=/etc/conclave/{{ $node }}.pem
        - --peer-key-file=/etc/conclave/{{ $node }}-key.pem
        - --peer-trusted-ca-file={{ include "conclave.caFile" . }}
        - --listen-client-urls=https://0.0.0.0:7400
        - --advertise-client-urls=https://$(NAME).{{ $name }}-nodes.$(NAMESPACE).svc:7400
        - --listen-etcd-urls=https://0.0.0.0:2379
        - --cert-file=/etc/conclave/{{ $node }}.pem
        - --key-file=/etc/conclave/{{ $node }}-key.pem
        - --trusted-ca-file={{ include "conclave.caFile" . }}
        {{- if .Values.auth.required }}
        - --auth-required
        - --client-cert-optional
        {{- $k8s := printf "name=k8s,audience=%s.$(NAMESPACE).svc,jwks-url=https://kubernetes.default.svc/openid/v1/jwks" $name }}
        {{- $k8s = print $k8s ",ca-file=/etc/conclave-issuer/ca.crt,token-file=/etc/conclave-issuer/token" }}
        - {{ prepend (.Values.auth.issuers | default list) $k8s | join "," | print "--auth-issuers=" | quote }}
        {{- else }}
        - --client-cert-auth
        {{- end }}
        - --listen-metrics-urls=http://0.0.0.0:7403
        - --auto-compaction-retention=1h
        {{- range .Values.extraArgs }}
        - {{ quote . }}
        {{- end }}
      envFrom:
        - configMapRef: {name: {{ $name }}}
      env:
        - name: NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        - name: ZONE
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ .Values.zones.podLabel }}']"}}
        - name: CONCLAVE_INITIAL_CLUSTER_STATE
          valueFrom: {configMapKeyRef: {name: {{ $name }}, key: FOUNDED, optional: true}}
        {{- if and .Values.forceNewCluster (include "conclave.admission" .) }}
        - name: CONCLAVE_FORCE_NEW_CLUSTER
          valueFrom: {configMapKeyRef: {name: {{ $name }}, key: FORCE_NEW_CLUSTER, optional: true}}
        {{- end }}
        # For `kubectl exec`, as the user "exec".
        - {name: CONCLAVE_ENDPOINTS, value: "https://127.0.0.1:7400"}
        - {name: CONCLAVE_CACERT, value: {{ include "conclave.caFile" . }}}
        - {name: CONCLAVE_CERT, value: {{ $exec }}/exec.pem}
        - {name: CONCLAVE_KEY, value: {{ $exec }}/exec-key.pem}
      ports:
        - {name: client, containerPort: 7400}
        - {name: peer, containerPort: 7401}
        - {name: metrics, containerPort: 7403}
        - {name: etcd, containerPort: 2379}
      # With placement, a rollout must also wait for the pod's data replicas.
      readinessProbe:
        httpGet: {path: "/readyz?shards", port: metrics}
        periodSeconds: 5
        timeoutSeconds: 5
      # Allows an hour, because a recovery copies the whole state before the node serves.
      startupProbe:
        httpGet: {path: /livez, port: metrics}
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 1800
      # A node that has stepped aside is not ready, but alive unless a replica hangs.
      livenessProbe:
        httpGet: {path: /livez, port: metrics}
        initialDelaySeconds: 30
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      # The node sizes its buffers from the limit; see "Sizing" in docs/operations.md.
      {{- include "conclave.container" .Values.resources | nindent 6 }}
      volumeMounts:
        - {name: {{ .Values.storage.name }}, mountPath: /var/lib/conclave}
        {{- if $issued }}
        - {name: certificates, mountPath: /etc/conclave, readOnly: true}
        - {name: exec, mountPath: {{ $exec }}, readOnly: true}
        {{- else if .Values.tls.keyPerPod }}
        - {name: certificates, mountPath: /etc/conclave/node.pem, subPathExpr: $(NAME).pem, readOnly: true}
        - {name: certificates, mountPath: /etc/conclave/node-key.pem, subPathExpr: $(NAME)-key.pem, readOnly: true}
        {{- range list "ca.pem" "exec.pem" "exec-key.pem" }}
        - {name: certificates, mountPath: /etc/conclave/{{ . }}, subPath: {{ . }}, readOnly: true}
        {{- end }}
        {{- else }}
        - {name: certificates, mountPath: /etc/conclave, readOnly: true}
        {{- end }}
        {{- if .Values.tls.trustBundle }}
        - {name: trust, mountPath: /etc/conclave-trust, readOnly: true}
        {{- end }}
        {{- if .Values.auth.required }}
        - {name: issuer, mountPath: /etc/conclave-issuer, readOnly: true}
        {{- end }}
  volumes:
    - name: certificates
      {{- if $issued }}
      {{- include "conclave.issuedNode" . | nindent 6 }}
    - name: exec
      {{- include "conclave.issuedClient" (list . "exec") | nindent 6 }}
      {{- else }}
      secret: {secretName: {{ $name }}-nodes, defaultMode: 0440}
      {{- end }}
    {{- with .Values.tls.trustBundle }}
    - name: trust
      configMap: {name: {{ quote . }}}
    {{- end }}
    {{- if .Values.auth.required }}
    # For fetching the keys that sign service account tokens.
    - name: issuer
      projected:
        sources:
          - serviceAccountToken: {path: token}
          - configMap: {name: kube-root-ca.crt}
    {{- end }}
{{- end }}
