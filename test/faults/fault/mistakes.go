package fault

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// mistake is something that an operator does wrong while a node is down. do checks that it is
// rejected with a message. It finds the node stopped, and its data directory moved to own.
type mistake struct {
	name string
	do   func(ctx context.Context, s *Scene, n *rig.Node, own string) error
}

var mistakes = []mistake{
	{"wrong member", wrongMember},
	{"empty directory", func(ctx context.Context, s *Scene, n *rig.Node, _ string) error {
		return s.stops(ctx, n, "conclave member replace "+n.Name())
	}},
	{"stale directory", staleDirectory},
	{"foreign directory", foreignDirectory},
	{"only itself in --initial-cluster", func(ctx context.Context, s *Scene, n *rig.Node, _ string) error {
		return s.stops(ctx, n, "does not start a second cluster", append(awayFromClients(n), "--initial-cluster", n.Name()+"="+n.PeerURL())...)
	}},
	{"another token", func(ctx context.Context, s *Scene, n *rig.Node, _ string) error {
		// If a peer responds too late, the node founds its cluster, and stops when both reject it.
		return s.logsAny(ctx, n, []string{"still running as another cluster", "peers are in another cluster"},
			append(awayFromClients(n), "--initial-cluster-token", "mistake")...)
	}},
	{"restore of one node", restoreOne},
}

// operatorMistake is F30: a node is down, and the operator makes a mistake. The other nodes must
// keep serving. Then the node returns with its data, or is replaced.
func operatorMistake(ctx context.Context, s *Scene) error {
	n, release, err := s.one(ctx, 0.3)
	if err != nil {
		return err
	}
	defer release()
	m := mistakes[s.Rand.IntN(len(mistakes))]
	s.begin(n.Name()+": "+m.name, s.leads(ctx, n))
	n.Kill()
	own := n.Dir() + ".own"
	if err := fileutil.Rename(n.Dir(), own); err != nil {
		return err
	}
	if err := m.do(ctx, s, n, own); err != nil {
		return fmt.Errorf("%s: %w", s.target, err)
	}
	if err := s.othersGoOn(ctx); err != nil {
		s.complain("%s: %v", s.target, err)
	}
	n.Kill()
	if s.Rand.IntN(3) == 0 {
		if err := os.RemoveAll(own); err != nil {
			return err
		}
		return s.replace(ctx, n)
	}
	if err := os.RemoveAll(n.Dir()); err != nil {
		return err
	}
	if err := fileutil.Rename(own, n.Dir()); err != nil {
		return err
	}
	return s.revive(ctx, n)
}

// wrongMember names a running node in the commands that were meant for the one that is down.
func wrongMember(ctx context.Context, s *Scene, n *rig.Node, _ string) error {
	others := s.others(n)
	other := others[s.Rand.IntN(len(others))]
	s.rejects(ctx, "replacing "+other.Name(), "is running with its data", func(ctx context.Context) error {
		_, err := s.Client.ReplaceMember(ctx, other.Name())
		return err
	})
	if len(others) == 2 { // a larger cluster keeps its quorum
		s.rejects(ctx, "removing "+other.Name(), "conclave member replace "+n.Name(), func(ctx context.Context) error {
			return s.Client.RemoveMember(ctx, other.Name())
		})
	}
	// A wrong address is accepted, and must do no harm.
	for _, peerURL := range []string{otherPort(other.PeerURL()), other.PeerURL()} {
		if err := repeat(ctx, func(ctx context.Context) error { return s.Client.UpdateMember(ctx, other.Name(), peerURL) }); err != nil {
			return err
		}
		if err := s.othersGoOn(ctx); err != nil {
			return err
		}
	}
	return nil
}

// staleDirectory starts a node with a copy of its data from before its last start.
func staleDirectory(ctx context.Context, s *Scene, n *rig.Node, own string) error {
	if err := fileutil.Rename(own, n.Dir()); err != nil {
		return err
	}
	if err := s.rollBack(ctx, n, own); err != nil {
		return err
	}
	return s.stops(ctx, n, "an old copy of its data")
}

// foreignDirectory starts a node with the directory of its namesake in another cluster.
func foreignDirectory(ctx context.Context, s *Scene, n *rig.Node, _ string) error {
	// The other cluster has the same names, at ports on which nobody listens.
	peerURL := otherPort(n.PeerURL())
	err := s.logs(ctx, n, "node started", append(awayFromClients(n), "--initial-cluster-token", "foreign",
		"--listen-peer-urls", peerURL, "--initial-cluster", s.initialCluster(otherPort))...)
	if err != nil {
		return err
	}
	n.Kill()
	return s.stops(ctx, n, "peers are in another cluster", awayFromClients(n)...)
}

// restoreOne restores a backup of the running cluster on one node only.
func restoreOne(ctx context.Context, s *Scene, n *rig.Node, _ string) error {
	file := filepath.Join(s.Dir, "cluster.backup")
	defer func() { _ = os.Remove(file) }()
	for _, args := range [][]string{
		{"snapshot", "save", "--all", file},
		{"snapshot", "restore", file, "--data-dir", n.Dir(), "--name", n.Name(),
			"--initial-cluster", s.initialCluster(func(peerURL string) string { return peerURL })},
	} {
		if err := repeat(ctx, func(ctx context.Context) error {
			if out, err := s.conclave(ctx, args...); err != nil {
				return fmt.Errorf("%v: %w: %s", args, err, out)
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return s.logs(ctx, n, "conclave member replace "+n.Name())
}

// rejects repeats a call until it fails with a text, and complains if it succeeds or never does.
func (s *Scene) rejects(ctx context.Context, what, text string, call func(context.Context) error) {
	err := repeat(ctx, func(ctx context.Context) error {
		err := call(ctx)
		if err == nil {
			s.complain("%s: %s was accepted", s.target, what)
		} else if strings.Contains(err.Error(), text) {
			return nil
		}
		return err
	})
	if err != nil && ctx.Err() == nil {
		s.complain("%s: %s was not rejected with %q: %v", s.target, what, text, err)
	}
}

// logs starts a node with additional flags, and complains unless it logs a text. The error is one
// of the harness.
func (s *Scene) logs(ctx context.Context, n *rig.Node, text string, flags ...string) error {
	return s.logsAny(ctx, n, []string{text}, flags...)
}

// logsAny is like logs, for one of several texts.
func (s *Scene) logsAny(ctx context.Context, n *rig.Node, texts []string, flags ...string) error {
	// A node that was replaced before has "existing".
	if err := n.StartWith(ctx, append(flags, "--initial-cluster-state", "new")...); err != nil {
		return err
	}
	found := false
	_ = repeat(ctx, func(context.Context) error { // found has the result
		over := ended(n)
		if found = slices.ContainsFunc(texts, n.Logged); found || over {
			return nil
		}
		return errNothing
	})
	if !found && ctx.Err() == nil {
		s.complain("%s: the log lacks %q; it ends with %v", s.target, texts, n.LastLog(3))
	}
	return ctx.Err()
}

// stops is like logs, but the node must also exit.
func (s *Scene) stops(ctx context.Context, n *rig.Node, text string, flags ...string) error {
	if err := s.logs(ctx, n, text, flags...); err != nil {
		return err
	}
	select {
	case <-n.Exited():
	case <-ctx.Done():
	case <-time.After(patience):
		s.complain("%s: the node keeps running", s.target)
	}
	return ctx.Err()
}

// repeat calls a function until it succeeds or patience is over, and returns its last error.
func repeat(ctx context.Context, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		if err := call(ctx); err == nil || !pause.For(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// initialCluster returns a value for --initial-cluster with all nodes, at changed URLs.
func (s *Scene) initialCluster(change func(peerURL string) string) string {
	list := ""
	for _, n := range s.Cluster.Nodes() {
		list = join(list, n.Name()+"="+change(n.PeerURL()))
	}
	return list
}

// awayFromClients returns flags with which the workloads do not reach a node. Their histories are
// those of one cluster, and the node may be another one until its peers respond.
func awayFromClients(n *rig.Node) []string {
	return []string{"--listen-client-urls", otherPort(n.ClientURL()), "--listen-etcd-urls", otherPort(n.EtcdURL())}
}

// otherPort returns a URL of the same node with a port that it does not use otherwise.
func otherPort(raw string) string {
	u, err := url.Parse(raw)
	if err != nil {
		return raw
	}
	port, _ := strconv.Atoi(u.Port()) // the rig's URLs have one
	u.Host = net.JoinHostPort(u.Hostname(), strconv.Itoa(port+100))
	return u.String()
}

// othersGoOn waits until writes are acknowledged without the node that is down.
func (s *Scene) othersGoOn(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	noise, err := s.Cluster.Dial(ctx, conclave.WithNamespace(Aside), conclave.WithoutPipeline())
	if err != nil {
		return err
	}
	defer func() { _ = noise.Close() }()
	for ctx.Err() == nil {
		if _, err = noise.Put(ctx, "k", "v"); err == nil {
			return nil
		}
		pause.For(ctx, 50*time.Millisecond)
	}
	return fmt.Errorf("the other nodes do not go on: %w", err)
}
