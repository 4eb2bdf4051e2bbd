package kubernetes

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// The module with the Prometheus Operator's types and their definitions, and its checksum.
const (
	operatorModule = "github.com/prometheus-operator/prometheus-operator@v0.86.1"
	operatorSum    = "h1:pHUuiRErcFb3nFDox7RxoxpEN0FyT24GtYOkr2GBu04="
)

// A release with another name and all options works, and can be installed again from its backup volume.
func TestChartOptions(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, "locks")
	namespace, _, _ := strings.Cut(s.blocks("Install the chart", 3)[0], "\n\n")
	s.step(namespace + "\nconclave cert ca --dir issuer")
	s.step("kubectl create --warnings-as-errors=false --filename=" + download(t, operatorModule, operatorSum) +
		"/example/prometheus-operator-crd/monitoring.coreos.com_{podmonitors,prometheusrules}.yaml")
	s.eventually("kubectl get podmonitors,prometheusrules")
	s.write("values.yaml", allOptions)
	s.step("helm template locks deploy/helm -f values.yaml | kubectl create --dry-run=server --validate=strict -f -")
	for _, issued := range []string{"true", "false"} {
		s.step("helm template locks deploy/helm -f values.yaml --set auth.required=true,tls.certManager.enabled="+issued+
			" --show-only templates/monitoring.yaml | sed '/^kind: Certificate/,/^---/c---' | grep -v cert-manager.io/v1 |"+
			" kubectl create --dry-run=server --validate=strict -o yaml -f -", "name: locks-prometheus", "port: client")
	}
	s.step("helm install locks deploy/helm -f values.yaml; kubectl rollout status statefulset locks")
	s.wantOwnKeys()
	s.awaitLog("locks-0", `256 ?MiB|268435456`)
	s.eventually("kubectl get configmap locks -o jsonpath={.data.FOUNDED}", "existing")
	s.rejected("change --set replicas=4", "requires clusterState=existing")
	s.step("kubectl exec locks-0 -- conclave put greeting hello")
	rename := strings.NewReplacer("conclave-", "locks-").Replace
	s.step(rename(s.blocks("Installations without auth.required", 1)[0]))

	var rule struct{ Spec any }
	var source any
	testkit.Must(t, json.Unmarshal([]byte(s.step("kubectl get prometheusrule locks -o json")), &rule))
	testkit.Must(t, yaml.Unmarshal([]byte(s.read("deploy/monitoring/alerts.yaml")), &source))
	if !reflect.DeepEqual(rule.Spec, source) {
		t.Errorf("the rules differ from alerts.yaml: %v", rule.Spec)
	}
	s.step("kubectl get podmonitor -l release=prometheus -o yaml", "replacement: conclave/conclave/locks")

	const ingress = `kubectl get networkpolicy locks -o jsonpath='{range .spec.ingress[*]}{.ports[*].port}: {.from[*].*.matchLabels.*};{end}'`
	s.step(ingress, "^7401: locks;7400 2379: locks locks-backup locks-placement billing;7403: monitoring;$")
	s.step("change --set-json 'networkPolicy.clients=[],networkPolicy.metrics=[]'")
	s.step(ingress, "^7401: locks;7400 2379: locks locks-backup locks-placement;$")

	s.step(rename(s.blocks("Zones and placement", 1)[0]))
	s.step(rename(s.blocks("Copy backups off-site", 2)[1]))
	s.step(s.cli(0, "put greeting later"))
	s.step(`helm uninstall locks
		helm install locks deploy/helm -f values.yaml --set "clusterState=existing,storage.name=second,restore.file=$(basename claims/*/*.snapshot)"
		kubectl wait --for condition=Complete job -l app.kubernetes.io/name=locks-restore --timeout 1m
		change --set restore.file=`)
	s.healthy(3, "hello")
	s.step(s.cli(0, "placement show"), `\b7m`)

	// The issuer gets a new key, and then one pod restarts.
	s.step(`conclave cert ca --dir renewed; cat issuer/ca.pem renewed/ca.pem >ca.pem
		kubectl create configmap trusted --from-file ca.pem
		change --set tls.trustBundle=trusted; kubectl rollout status statefulset locks
		mv issuer expiring; mv renewed issuer; kubectl delete pod locks-2`)
	s.healthy(3, "hello")
	s.step(rename(s.blocks("Copy backups off-site", 2)[1]))
}

const allOptions = `
auth: {required: false}
image: {pullSecrets: [registry]}
extraArgs: [--finalize-after=0, --initial-cluster-token=locks]
resources: {requests: {memory: 256Mi}, limits: {memory: 256Mi}}
storage: {className: fast}
zones: {required: true}
placement: {enabled: true, repairAfter: 7m}
tls: {certManager: {enabled: true, issuer: {name: issuer}}}
networkPolicy: {enabled: true, clients: [{namespaceSelector: {matchLabels: {team: billing}}}]}
monitoring: {podMonitor: true, rules: true, labels: {release: prometheus}}
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: dedicated, operator: Exists}]
priorityClassName: system-cluster-critical
`
