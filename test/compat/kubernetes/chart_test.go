package kubernetes

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/version"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// The procedures of docs/kubernetes.md work, one after the other, on a cluster that begins with the last release.
func TestChartLifecycle(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, "conclave", releasedImage)
	s.step(s.openInstallation())
	s.step(s.blocks("Installations without auth.required", 1)[0])
	s.wantOwnKeys()
	s.rejected("helm upgrade conclave deploy/helm --set auth.required=false,backup.keep=5", "pass --reset-then-reuse-values")

	s.upgrade()
	s.replaceVolume()
	s.backUpOffsite()
	s.restoreOffsite()
	s.recoverQuorum() // with the names of the restored volumes
	s.scaleWithPlacement()

	s.step("helm uninstall conclave; kubectl get pvc", "conclave-backup +Pending", "data-conclave-0 +Pending", `restored-\d+-conclave-2 +Pending`)
	s.rejected("helm install conclave deploy/helm --set auth.required=false", "from an earlier installation")
}

// wantOwnKeys checks that each container has one node key, whose certificate is for its addresses.
func (s *site) wantOwnKeys() {
	s.t.Helper()
	for i := range 3 {
		name := fmt.Sprint(s.release, "-", i)
		etc := filepath.Join(s.root, "pods", name, "conclave/etc")
		s.step("grep -Rl 'PRIVATE KEY' "+etc+" | xargs -n1 basename | sort", "^exec-key.pem\nnode-key.pem\n$")
		pair, err := authority.Load(etc+"/conclave/node.pem", etc+"/conclave/node-key.pem")
		testkit.Must(s.t, err)
		for _, host := range []string{name + "." + s.release + "-nodes.conclave.svc", s.release + ".conclave.svc", s.release} {
			testkit.Must(s.t, pair.Cert.VerifyHostname(host))
		}
	}
}

func (s *site) upgrade() {
	steps := s.blocks("Upgrading and rolling back", 3)
	s.step(steps[0])
	s.wantVersion(version.Version)
	s.step(s.cli(0, "put greeting upgraded"))
	s.step(steps[1])
	s.wantVersion(launch.LastVersion)
	s.healthy(3, "upgraded")
	s.step(steps[0])
	s.step(s.cli(0, "upgrade status"), "upgrade: not finalized")
	s.eventually(steps[2]) // the last node may still be registering its version
	s.step(s.cli(0, "upgrade status"), "upgrade: finalized")
}

// loseVolume gives a pod a new volume.
func (s *site) loseVolume(pod string) {
	s.step("kubectl delete pvc/$(kubectl get pod " + pod + " -o jsonpath={..claimName}) pod/" + pod)
}

// awaitLog waits until the latest container of a pod has logged a pattern.
func (s *site) awaitLog(pod, pattern string) {
	s.t.Helper()
	await(s.t, s.controllers, func(context.Context) error { return match(s.process(pod).Output(), pattern) })
}

func (s *site) replaceVolume() {
	evict := func() error {
		return s.call("POST", "pods/conclave-0/eviction?dryRun=All", `{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"conclave-0"}}`, nil)
	}
	await(s.t, s.controllers, func(context.Context) error { return evict() })
	s.loseVolume("conclave-2")
	s.awaitLog("conclave-2", "member replace")
	await(s.t, s.controllers, func(context.Context) error { return match(fmt.Sprint(evict()), "disruption budget") })
	s.awaitUnready()
	s.rejected("change --set podAnnotations.a=b", "a pod is not ready")
	s.step("change --dry-run=server --set podAnnotations.a=b,guards.allowUnready=true; change --set backup.keep=20,guards.allowUnready=true")
	s.rejected("change --set podAnnotations.a=b", "a pod is not ready")
	s.step(s.blocks("Replacing a lost volume", 1)[0])
	s.healthy(3, "upgraded")
}

func (s *site) recoverQuorum() {
	steps := s.blocks("Recovering from quorum loss", 2)
	s.rejected("change --set forceNewCluster=conclave-1", "first stop all nodes")
	for _, pod := range []string{"conclave-0", "conclave-2"} {
		s.loseVolume(pod)
		s.awaitLog(pod, "member replace")
	}
	s.step(steps[0])
	s.awaitLog("conclave-1", "now a new cluster")
	s.step(steps[1])
	s.rejected(steps[1], "nothing was deleted")
	s.healthy(3, "saved")
}

func (s *site) scaleWithPlacement() {
	steps := s.blocks("Scaling up and down", 2)
	before := s.process("conclave-2")
	s.rejected("change --set replicas=1", "change it by one")
	s.step(steps[0])
	s.healthy(4, "saved")
	s.step(s.blocks("Zones and placement", 1)[0])
	s.step(s.cli(0, "placement show"), "3 replicas per shard")
	s.step(s.cli(0, "member list"), "conclave-0.*east", "conclave-1.*west", "conclave-2.*north", "conclave-3.*east")
	s.step(steps[1])
	s.healthy(3, "saved")
	if !before.Runs() {
		s.t.Error("scaling restarted another pod")
	}
}
