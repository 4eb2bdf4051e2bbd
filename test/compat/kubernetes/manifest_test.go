package kubernetes

import (
	"regexp"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/version"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// A new kubeadm cluster on Conclave runs the manifest of the last release, then deploy/kubernetes.yaml, and then
// the chart, all on the same volumes.
func TestNewClusterAndManifest(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3, "conclave", releasedImage)
	steps := s.blocks("Without Helm", 2)
	s.step(s.blocks("Install the chart", 3)[0])
	s.step(strings.Replace(steps[0], "deploy/", launch.Source(t, launch.LastRelease())+"/deploy/", 1))
	s.step("kubectl exec conclave-0 -- conclave put greeting hello")
	s.step("configured")

	s.step(steps[0], "statefulset.apps/conclave configured")
	s.step("configured")
	s.step("kubectl wait --for condition=Complete job -l app.kubernetes.io/name=conclave-founded --timeout 90s")
	s.step("kubectl get configmap conclave -o jsonpath='{.data.FOUNDED}'", "existing")
	s.healthy(3, "hello")
	s.wantVersion(version.Version)
	s.rejected("kubectl create token conclave-founded --audience conclave.conclave.svc >token\n"+
		"conclave --endpoints https://conclave:7400 --cacert ca.pem --id-token-file token get greeting", "has no user")
	s.step(s.blocks("Copy backups off-site", 2)[1])
	s.step("conclave snapshot status -w json claims/*/*.snapshot", `"shards":3\b`)

	s.step(steps[1])
	s.healthy(3, "hello")
	s.wantOwnKeys()
	s.step(s.blocks("Scaling up and down", 2)[0]) // changes a field that kubectl has managed
	s.healthy(4, "hello")
}

// wantVersion checks the version of three nodes.
func (s *site) wantVersion(want string) {
	s.t.Helper()
	for i := range 3 {
		s.step(s.cli(i, "endpoint status"), regexp.QuoteMeta(want))
	}
}
