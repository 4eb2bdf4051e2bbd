package kubernetes

import (
	"strings"
	"testing"
)

// The guards and a restore work for a tool that applies the output of `helm template`, and does not prune.
func TestChartWithoutLookup(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, "conclave")
	s.step(s.blocks("Install the chart", 3)[0])
	s.write("values.yaml", "auth: {required: false}")
	sync := func(values string) string {
		return s.blocks("Argo CD and helm template", 1)[0] + "sync --set " + values + "\n"
	}
	// denied also requires that the other objects of the sync did not change the nodes.
	denied := func(values, message string) {
		t.Helper()
		const state = "kubectl get configmap/conclave statefulset/conclave " +
			"-o jsonpath='{..CONCLAVE_INITIAL_CLUSTER}{..CONCLAVE_INITIAL_CLUSTER_STATE}{..CONCLAVE_FORCE_NEW_CLUSTER}{..generation}'"
		before := s.step(state)
		s.rejected(sync(values), message)
		if after := s.step(state); after != before {
			t.Fatalf("%s has changed\n%s\nto\n%s", values, before, after)
		}
	}
	s.step(sync("clusterState=new") + "kubectl rollout status statefulset conclave")
	s.eventually(strings.Replace(sync("replicas=4 || true"), "apply", "apply --dry-run=server", 1), "requires clusterState=existing") // policies load in the background
	denied("replicas=4", "requires clusterState=existing")
	s.write("values.yaml", "{auth: {required: false}, clusterState: existing}")
	s.step(sync("replicas=3") + s.cli(0, "put greeting hello"))
	denied("clusterState=new", "the cluster exists")
	denied("replicas=1", "change it by one")
	// The guards survive the deletion of their policy.
	s.step("kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding --all")
	dryForce := strings.Replace(sync("forceNewCluster=conclave-1"), "apply", "apply --dry-run=server", 1)
	s.eventually(dryForce)
	s.step(sync("replicas=3"))
	s.eventually(strings.TrimSpace(dryForce)+" || true", "first stop all nodes")
	denied("forceNewCluster=conclave-1", "first stop all nodes")
	s.step("kubectl delete pod conclave-1") // the ConfigMap of the rejected sync must not affect it
	s.healthy(3, "hello")
	denied("restore.file=file", "a restore needs new volumes")
	s.step(s.blocks("Copy backups off-site", 2)[1])

	s.loseVolume("conclave-0")
	s.awaitUnready()
	denied("podAnnotations.a=b", "a pod is not ready")
	s.rejected("kubectl rollout restart statefulset conclave", "a pod is not ready")
	s.step(strings.Replace(sync("podAnnotations.a=b,guards.allowUnready=true"), "apply", "apply --dry-run=server", 1))

	s.write("values.yaml", "{auth: {required: false}, clusterState: existing, storage: {name: restored}}")
	const jobs = " job -l app.kubernetes.io/name=conclave-restore --timeout 1m\n"
	s.step("kubectl delete statefulset conclave --cascade=foreground\n" + sync("restore.file=missing") + "kubectl wait --for condition=Failed" + jobs)
	s.step("kubectl delete" + jobs + sync("restore.file=$(basename claims/*/*.snapshot)") + "kubectl wait --for condition=Complete" + jobs)
	s.step("kubectl get statefulset conclave; kubectl get pvc restored-conclave-0 -o yaml", "0/0", "Prune=false")
	s.step(sync("restore.file="))
	s.healthy(3, "hello")
	s.step("kubectl delete" + jobs)
	denied("restore.file=$(basename claims/*/*.snapshot)", "a restore needs new volumes")
	s.step("kubectl wait --for condition=Failed" + jobs + "kubectl delete --cascade=foreground" + jobs) // kubectl creates them, but they reject a volume with data
	s.healthy(3, "hello")

	s.step("kubectl delete statefulset conclave --cascade=foreground\n" + sync("forceNewCluster=conclave-1") + "kubectl rollout status statefulset conclave")
	s.step(s.cli(1, "member list")+" | grep -cw started", "^1\n")
	s.step("kubectl delete pvc restored-conclave-0 restored-conclave-2")
	s.step(sync("forceNewCluster="))
	for _, pod := range []string{"conclave-0", "conclave-2"} {
		s.step(s.cli(1, "member add "+pod+" --peer-urls https://"+pod+".conclave-nodes:7401"))
		s.eventually(s.cli(1, "member list") + " | (! grep -E 'unstarted|joining')")
	}
	s.healthy(3, "hello")
}

// awaitUnready waits until the StatefulSet has noticed that one of three pods is not ready.
func (s *site) awaitUnready() { s.eventually("kubectl get statefulset "+s.release, " 2/3 ") }

// With the default clusterState, pods that have lost all volumes wait for their cluster, also after further syncs.
func TestLostVolumesFoundNoCluster(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, "conclave")
	s.step(s.blocks("Install the chart", 3)[0])
	s.write("values.yaml", "auth: {required: false}")
	sync := s.blocks("Argo CD and helm template", 1)[0] + "sync\n"
	s.step(sync + "kubectl wait --for condition=Complete job -l app.kubernetes.io/name=conclave-founded --timeout 90s")
	s.step(s.cli(0, "put greeting hello"))
	s.step(sync)

	s.step("kubectl delete {pvc/data-,pod/}conclave-{0,1,2}")
	for _, pod := range []string{"conclave-0", "conclave-1", "conclave-2"} {
		s.awaitLog(pod, "waiting for a member of the existing cluster")
	}
	s.eventually("kubectl get statefulset conclave", " 0/3 ")
}
