package database

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// fault takes the lock from a holder.
type fault string

const (
	pause      fault = "SIGSTOP"
	breakHold  fault = "break"
	killLeader fault = "leader kill"
	restore    fault = "restore"
)

// schedule has the faults in order. The three workers take turns as the holder.
var schedule = []fault{pause, breakHold, killLeader, breakHold, pause, restore, breakHold, killLeader, pause}

// inject returns the function that lets the holder continue.
func (l *workload) inject(f fault, holder *attempt) (resume func()) {
	switch f {
	case pause:
		testkit.Must(l, holder.w.process.Signal(syscall.SIGSTOP))
		return func() { testkit.Must(l, holder.w.process.Signal(syscall.SIGCONT)) }
	case breakHold:
		l.breakHold(holder)
	case killLeader:
		leader := l.leader()
		leader.Kill()
		l.breakHold(holder) // the hold survives the failover
		return func() { testkit.Must(l, leader.Restart()) }
	case restore:
		l.restoreCluster()
	}
	return func() {}
}

func (l *workload) breakHold(a *attempt) {
	_, err := l.cluster.Root.BreakMutex(l.Context(), counterLock, "test", "test", conclave.OnlyToken(a.token), conclave.Immediately())
	testkit.Must(l, err)
}

// leader returns the node that leads the lock's shard.
func (l *workload) leader() *profile.Node {
	var name string
	found := testkit.Poll(launch.Patience, func() bool {
		_, members, err := l.cluster.Root.NamespaceMembers(l.Context())
		testkit.Must(l, err)
		for _, m := range members {
			if m.IsLeader {
				name = m.Name
			}
		}
		return name != ""
	})
	if !found {
		l.Fatal("the shard has no leader")
	}
	return l.cluster.Nodes[slices.IndexFunc(l.cluster.Nodes, func(n *profile.Node) bool { return n.Name == name })]
}

func (l *workload) takeBackup() {
	var backup bytes.Buffer
	testkit.Must(l, l.cluster.Root.Backup(l.Context(), &backup, nil))
	l.backup = filepath.Join(l.TempDir(), "backup.conclave")
	testkit.Must(l, os.WriteFile(l.backup, backup.Bytes(), 0o600))
}

// restoreCluster follows docs/backup.md.
func (l *workload) restoreCluster() {
	for _, n := range l.cluster.Nodes {
		n.Kill()
	}
	for _, n := range l.cluster.Nodes {
		testkit.Must(l, os.RemoveAll(n.Dir))
		cmd := exec.Command(n.Binary, append([]string{"snapshot", "restore", l.backup}, n.Identity()...)...)
		cmd.Env = launch.Environment()
		testkit.Must(l, run(cmd))
	}
	testkit.Must(l, l.cluster.Serve())
}
