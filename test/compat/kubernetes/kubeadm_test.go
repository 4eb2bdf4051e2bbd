package kubernetes

import (
	"regexp"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/test/rig/manual"
)

const (
	etcdManifest = "/etc/kubernetes/manifests/etcd.yaml"
	apiManifest  = "/etc/kubernetes/manifests/kube-apiserver.yaml"
)

// form starts the first machine, and joins the others as kubeadm does: each as a learner that is
// then promoted. So the manifest of the first one lists only itself.
func form(all []*machine) {
	first := all[0]
	first.run("mv " + apiManifest + " /etc/kubernetes/")
	first.kubelet()
	first.ready()
	// etcd rejects changes of members in the first seconds after another one.
	members := first.name + "=https://" + first.ip + ":2380"
	for _, m := range all[1:] {
		url := "https://" + m.ip + ":2380"
		id := regexp.MustCompile(`Member +(\w+) added`).FindStringSubmatch(first.insist("etcdctl member add " + m.name + " --learner --peer-urls " + url))[1]
		members += "," + m.name + "=" + url
		m.write(etcdManifest, strings.Replace(m.read(etcdManifest), "--initial-cluster="+m.name+"="+url,
			"--initial-cluster="+members+"\n    - --initial-cluster-state=existing", 1))
		m.kubelet()
		first.insist("etcdctl member promote " + id)
		m.ready()
	}
	first.run("mv /etc/kubernetes/kube-apiserver.yaml " + apiManifest)
	first.kubelet()
	first.ready()
}

// everywhere executes steps of the manual, each on every machine, and waits for the pods after each.
func everywhere(all []*machine, steps ...string) {
	for _, step := range steps {
		for _, m := range all {
			m.run(step)
		}
		for _, m := range all {
			m.kubelet()
		}
		for _, m := range all {
			m.ready()
		}
	}
}

// backUp takes a backup on the first machine and copies it to the others.
func backUp(all []*machine) {
	all[0].run(manual.Blocks(all[0].t, "kubeadm.md", "Backup", 1)[0])
	for _, m := range all[1:] {
		m.write("/var/backups/kubernetes.db", all[0].read("/var/backups/kubernetes.db"))
	}
}

// objects lists the test's objects with their UIDs, resource versions and contents.
func objects(m *machine) string {
	return m.run(`kubectl get configmaps,secrets,deployments -n shop -o ` +
		`'jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.metadata.resourceVersion} {.data}{"\n"}{end}'`)
}

func create(m *machine) {
	m.run(`kubectl create namespace shop
kubectl create configmap settings -n shop --from-literal color=blue
kubectl create secret generic password -n shop --from-literal password=secret
kubectl create deployment web -n shop --image web`)
}

func wantPrograms(t *testing.T, all []*machine, conclave bool) {
	t.Helper()
	for _, m := range all {
		if strings.Contains(m.pods["etcd.yaml"].Output(), `"logger":"raft"`) == conclave {
			t.Fatalf("%s runs the wrong program", m.name)
		}
	}
}

// loseDisk restarts the first node without its data, as a kubelet would, and then repairs it.
func loseDisk(t *testing.T, all []*machine) {
	first := all[0]
	first.run("mv " + apiManifest + " /etc/kubernetes/")
	first.kubelet()
	for range 2 {
		first.pods["etcd.yaml"].Kill()
		delete(first.pods, "etcd.yaml")
		first.run("[ -e /var/lib/etcd/superseded ] || find /var/lib/etcd -mindepth 1 -delete")
		first.kubelet()
		if code, err := first.pods["etcd.yaml"].Wait(); code == 0 || err != nil {
			t.Fatalf("the first node without its data: exit code %d, %v", code, err)
		}
	}
	for _, step := range append(manual.Blocks(t, "kubeadm.md", "Replacing a lost disk", 2), "mv /etc/kubernetes/kube-apiserver.yaml "+apiManifest) {
		first.run(step)
		first.kubelet()
		first.ready()
	}
}

func TestMigrateBackUpAndRestore(t *testing.T) {
	all := newMachines(t, 3, "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n")
	first := all[0]
	form(all)
	wantPrograms(t, all, false)
	create(first)
	want := objects(first)
	expect := func(when string) {
		t.Helper()
		if got := objects(first); got != want || !strings.Contains(got, "blue") {
			t.Fatalf("%s:\n%s\nwant:\n%s", when, got, want)
		}
	}

	migration := manual.Blocks(t, "kubeadm.md", "Migration", 4)
	everywhere(all, migration[0])
	first.run("etcdctl put barrier after-the-last-write")
	for _, m := range all { // every member has the last write, as it has after half a minute
		m.run("etcdctl get barrier")
	}
	everywhere(all, migration[1:]...)
	wantPrograms(t, all, true)
	expect("after the migration")

	first.run("kubectl create configmap newer -n shop --from-literal made=conclave")
	want = objects(first)
	backUp(all)
	first.run("kubectl delete configmaps,secrets,deployments --all -n shop; kubectl create configmap lost -n shop")
	restore := manual.Blocks(t, "kubeadm.md", "Restore", 3)
	everywhere(all, restore...)
	expect("after the restore")

	loseDisk(t, all)
	expect("after a lost disk")

	first.run("kubectl label configmap settings -n shop restored=yes")
	want = objects(first)
	everywhere(all, migration[0])
	backUp(all)
	for _, m := range all {
		m.run("mv /etc/kubernetes/kube-apiserver.yaml " + apiManifest) // where the next step expects it
	}
	everywhere(all, restore[0], manual.Blocks(t, "kubeadm.md", "Rolling back to etcd", 1)[0], restore[1], restore[2])
	wantPrograms(t, all, false)
	expect("back on etcd")
}
