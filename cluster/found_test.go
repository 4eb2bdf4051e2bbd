package cluster_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// startAll starts nodes together, as founders need it.
func startAll(t *testing.T, nodes ...*node) {
	t.Helper()
	var starts sync.WaitGroup
	for _, n := range nodes {
		starts.Go(func() {
			if err := n.TryStart(); err != nil {
				t.Errorf("node %s does not start: %v", n.Config.Name, err)
			}
		})
	}
	if starts.Wait(); t.Failed() {
		t.FailNow()
	}
	for _, n := range nodes {
		n.WaitReady()
	}
}

func backupOf(n *node) []byte {
	n.rig.t.Helper()
	var backup bytes.Buffer
	if err := n.Backups().Backup(within(n.rig.t), &backup); err != nil {
		n.rig.t.Fatal(err)
	}
	return backup.Bytes()
}

// restoreInto kills nodes and gives each a new directory from a backup.
func restoreInto(t *testing.T, backup []byte, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		n.kill()
		n.Config.Dir = filepath.Join(t.TempDir(), "restored")
		if err := cluster.Restore(within(t), n.Config, bytes.NewReader(backup)); err != nil {
			t.Fatal(err)
		}
	}
}

// startUntil starts a node, and interrupts the start once it has logged a message with a text.
// It returns that message.
func (n *node) startUntil(text string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	ln, err := net.Listen("tcp", n.Address)
	if err != nil {
		return "", err
	}
	said := make(chan string, 1)
	config := n.Config
	config.PeerListeners = []net.Listener{ln}
	config.Log = zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
		if strings.Contains(message, text) && ctx.Err() == nil {
			said <- message
			cancel()
		}
	}))
	c, err := cluster.Start(ctx, config)
	if err == nil {
		c.Kill()
		return "", fmt.Errorf("node %s has started", config.Name)
	}
	select {
	case message := <-said:
		return message, nil
	default:
		return "", fmt.Errorf("node %s did not log %q: %w", config.Name, text, err)
	}
}

func (n *node) token(lease int64) int64 {
	n.rig.t.Helper()
	if _, err := n.Propose(within(n.rig.t), shard, openLease(lease)); err != nil {
		n.rig.t.Fatal(err)
	}
	result, err := n.Propose(within(n.rig.t), shard, acquire(lease, fmt.Sprint("m", lease)))
	if err != nil || result.GetRefusal() != nil {
		n.rig.t.Fatal(result, err)
	}
	return result.GetAcquireMutex().GetToken()
}

// Promise R2: two restores of one backup are two clusters, and the tokens of the second are
// higher. Two founders suffice, the third joins late, and a node of the first restore that still
// runs does not interfere.
func TestRestoredTwice(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	a, b, c := r.nodes[0], r.nodes[1], r.nodes[2]
	a.put("k", "saved")
	backup := backupOf(a)
	restoreInto(t, backup, a, b, c)
	startAll(t, a, b, c)
	a.put("k", "first")
	first, token := a.Status().ClusterID, a.token(1)

	restoreInto(t, backup, a, b)
	startAll(t, a, b)
	a.wantValue("k", "saved", api.ReadOptions{})
	if second, next := a.Status().ClusterID, a.token(1); second == first || next <= token || next >= 1<<53 {
		t.Errorf("cluster %x with token %d after cluster %x with token %d", second, next, first, token)
	}
	b.put("k", "second")

	restoreInto(t, backup, c)
	startAll(t, c)
	c.wantValue("k", "second", api.ReadOptions{})
	for _, id := range []uint64{1, shard} {
		_, hashes, err := a.Hash(within(t), id)
		if err != nil || len(hashes) != 3 || hashes[0].Hash == "" || hashes[0].Hash != hashes[1].Hash || hashes[0].Hash != hashes[2].Hash {
			t.Errorf("hashes of shard %d: %v, %v", id, hashes, err)
		}
	}

	// Promise S2: a member that is restored alone has lost what it did since.
	restoreInto(t, backup, c)
	if _, err := c.startUntil("conclave member replace c"); err != nil {
		t.Error(err)
	}
	a.put("k", "still")
}

// A node whose restore was forgotten does not begin an empty cluster.
func TestFounderWithoutData(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	a, b := r.nodes[0], r.nodes[1]
	restoreInto(t, backupOf(a), r.nodes...)
	b.Config.Dir = t.TempDir()
	listening, waited := make(chan struct{}), make(chan error, 1)
	ctx, stop := context.WithCancel(within(t))
	ln, err := net.Listen("tcp", a.Address)
	if err != nil {
		t.Fatal(err)
	}
	config := a.Config
	config.PeerListeners = []net.Listener{ln}
	waits := sync.OnceFunc(func() { close(listening) })
	config.Log = zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
		if strings.Contains(message, "waiting for the other founding members") {
			waits()
		}
	}))
	go func() {
		_, err := cluster.Start(ctx, config)
		waits()
		waited <- err
	}()
	<-listening
	if _, err := b.startUntil(`node "a" is founding this cluster with the backup of`); err != nil {
		t.Error(err)
	}
	if stop(); <-waited == nil {
		t.Error("one founder of three has started")
	}
	if _, err := os.Stat(filepath.Join(b.Config.Dir, "identity")); err == nil {
		t.Error("the empty node has an identity")
	}
}

// A first start that ends at any step continues at the next one.
func TestFoundingIsInterrupted(t *testing.T) {
	r := newRig(t, 1)
	a := r.nodes[0]
	a.put("k", "saved")
	restoreInto(t, backupOf(a), a)
	for _, step := range []string{"built a shard of the new cluster", "set aside a part of the old data", "moved a part of the new data"} {
		if _, err := a.startUntil(step); err != nil {
			t.Fatal(err)
		}
	}
	startAll(t, a)
	a.wantValue("k", "saved", api.ReadOptions{})
	if _, err := os.Stat(filepath.Join(a.Config.Dir, "prepared")); err == nil {
		t.Error("the prepared state is still there")
	}
}
