package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/format/backup"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// backupAround takes a backup, and calls change after the first data shard has begun and before the second.
func (n *node) backupAround(change func()) ([]byte, error) {
	var file bytes.Buffer
	var saving sync.WaitGroup
	in, out := io.Pipe()
	saving.Go(func() { _ = out.CloseWithError(n.Backups().Backup(within(n.rig.t), out)) })
	defer saving.Wait()
	defer func() { _ = in.Close() }()
	r, err := backup.NewReader(io.TeeReader(in, &file))
	for i := 0; err == nil && i < 2; i++ {
		var state io.Reader
		if _, state, err = r.Next(); err == nil {
			_, err = state.Read(make([]byte, 1))
		}
	}
	if err == nil {
		change()
		_, err = io.Copy(&file, in)
	}
	return file.Bytes(), err
}

// The saved system shard has a namespace that its data shard has already dropped.
func TestNamespaceDeletedDuringBackup(t *testing.T) {
	r := newRig(t, 1)
	a := r.nodes[0]
	a.put("k", "v")
	if ns, err := a.CreateNamespace(within(t), "blue", api.NamespaceOptions{}); err != nil || ns.GetShardId() == shard {
		t.Fatal(ns, err)
	}
	a.putIn("blue", "k", "v")
	file, err := a.backupAround(func() {
		if err := a.Tables().DeleteNamespace(within(t), "blue"); err != nil {
			t.Fatal(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if all := listed(t, file); !all[0].Incomplete || all[1].Incomplete {
		t.Errorf("only blue is incomplete in %+v", all)
	}
	next := prepareRig(t, 1)
	a = next.nodes[0]
	if err := cluster.Restore(within(t), a.Config, bytes.NewReader(file)); err != nil {
		t.Fatal(err)
	}
	next.startAll(a)
	a.wantValue("k", "v", api.ReadOptions{})
	if err := a.Tables().DeleteNamespace(within(t), "blue"); err != nil {
		t.Fatal(err)
	}
}

func TestShardsChangeDuringBackup(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 4)
	id := r.nodes[0].ownShard("blue")
	r.nodes[0].putIn("blue", "k", "v")
	r.placed()
	with, without := r.split(id)
	file, err := with[0].backupAround(func() {
		r.move(id, with[0], without[0])
		with[0].ownShard("green")
	})
	if err != nil {
		t.Fatal(err)
	}
	_, err = with[0].backupAround(func() {
		if err := with[1].Tables().DeleteNamespace(within(t), "blue"); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, patience, func(context.Context) error { // until it applies the deletion, the node can still save the shard
			if with[0].row(id).ID != 0 {
				return errors.New("the node that takes the backup still lists the shard")
			}
			return nil
		})
	})
	if err == nil || !strings.Contains(err.Error(), "deleted during the backup") {
		t.Errorf("a backup of a deleted shard: %v", err)
	}
	for _, n := range r.nodes {
		n.kill()
	}
	a := restorePlaced(t, 3, file).nodes[0]
	a.wantIn("blue", "k", "v")
	wantRefusal(t, logv1.Reason_REASON_NAMESPACE_NOT_FOUND, second(a.Namespace(within(t), "green")))
}

// A founder of a restored cluster may join with an empty directory, as it can without placement.
func TestEmptyFounderJoinsRestoredPlacedCluster(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 3)
	r.nodes[0].put("k", "v")
	var file bytes.Buffer
	if err := r.nodes[0].Backups().Backup(within(t), &file); err != nil {
		t.Fatal(err)
	}
	for _, n := range r.nodes {
		n.kill()
	}
	next := prepareRig(t, 3)
	late := next.nodes[2]
	_ = late.Config.PeerListeners[0].Close()
	late.Config.PeerListeners, late.Config.JoinExisting = nil, true
	for _, n := range next.others(late) {
		if err := cluster.Restore(within(t), n.Config, bytes.NewReader(file.Bytes())); err != nil {
			t.Fatal(err)
		}
	}
	next.startAll(next.others(late)...)
	next.startAll(late)
	next.placed()
	late.wantValue("k", "v", api.ReadOptions{})
	late.sameReplicas(shard)
	late.kill()
	next.startAll(late)
	next.placed()
}
