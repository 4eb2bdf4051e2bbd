package drill

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/disk/damage"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// Storage has the drills about the format and the size of the state.
var Storage = []Drill{
	{Name: "finalize", Proves: []string{"S4", "U1"}, nodes: 3, run: finalizeUpgrade},
	{Name: "large-delete", Proves: []string{"D4", "K3", "K9", "S1"}, nodes: 3, run: largeDelete},
	{Name: "divergence", Proves: []string{"S7"}, nodes: 3, run: divergence},
}

// noise returns a value that cannot be compressed.
func (s *site) noise(size int) string {
	value := make([]byte, size)
	var seed [32]byte
	copy(seed[:], fmt.Sprint(s.rand.Uint64()))
	must(rand.NewChaCha8(seed).Read(value))
	return string(value)
}

// largeDelete removes more data in one command than a node keeps in memory for it, by a range or with a lease.
func largeDelete(s *site) {
	const perTxn = 12
	s.launch()
	ctx, c, padding := s.ctx, s.root, strings.Repeat("x", 64<<10)
	lease := must(c.GrantLease(ctx, conclave.WithTTL(time.Hour)))
	var keys []string
	for range 12 + s.rand.IntN(3) {
		txn := c.Txn()
		for range perTxn {
			key := fmt.Sprintf("large/%03d", len(keys))
			keys = append(keys, key)
			txn.Then(conclave.OpPut(key, key+padding, conclave.WithLease(lease)))
		}
		must(txn.Commit(ctx))
	}
	before := must(c.Txn().Then(conclave.OpPut("large", ""), conclave.OpPut("large0", "")).Commit(ctx)).Revision
	byRange := s.rand.IntN(2) == 0
	s.disturbed(s.Nodes(), func() {
		if byRange {
			s.Equal("K3", "the deleted keys", must(c.Delete(ctx, "large/", conclave.WithPrefix())).Count, len(keys))
			s.Equal("K9", "the keys of their lease", must(c.GetLease(ctx, lease)).Keys, "[]")
		} else {
			must(c.RevokeLease(ctx, lease, ""))
		}
	})
	left := must(c.Range(ctx, "", conclave.WithPrefix(), conclave.CountOnly()))
	s.Equal("K9", "the keys that are left", left.Count, 2)
	s.Equal("K3", "the revision after the delete", left.Revision, before+1)
	s.crash(s.Nodes()...)
	s.start(s.Nodes()...)
	for _, n := range s.Nodes() {
		at, key := s.at(n), oneOf(s, keys...)
		s.Equal("S1", "the state after a power loss", must(at.Range(ctx, "", conclave.WithPrefix(), conclave.CountOnly())), left)
		s.Equal("S1", "a value in the history", must(at.Get(ctx, key, conclave.AtRevision(before))), key+padding)
	}
	for event, err := range c.Watch(ctx, "", conclave.WithPrefix(), conclave.FromRevision(before+1)) {
		s.OK(err)
		s.Equal("D4", "an event", []any{event.Type, event.KV.Key, event.Revision}, []any{conclave.EventDelete, keys[0], before + 1})
		if keys = keys[1:]; len(keys) == 0 {
			break
		}
	}
	s.OK(c.Compact(ctx, before+1))
}

// divergence gives one replica a wrong value with a valid checksum.
func divergence(s *site) {
	s.launch()
	ctx, odd, value := s.ctx, oneOf(s, s.Nodes()...), "PRICE=100"+s.noise(4000)
	must(s.root.Put(ctx, "price", value))
	s.OK(s.Healthy(ctx))
	odd.Terminate()
	<-odd.Exited()
	s.OK(damage.Forge(odd.Dir(), "PRICE=100", "PRICE=900"))
	defer odd.ExpectQuarantines("")()
	s.start(odd)
	s.OK(s.retry(func() error { return s.root.MoveLeader(ctx, oneOf(s, s.Nodes()...).Name(), rig.DefaultShard) }))
	keys := ledger{}
	s.writing(s.root, keys, func() {
		s.await("S7", "whether the replica is quarantined", func() any {
			must(s.root.CompareHashes(ctx))
			return len(odd.Quarantines()) > 0
		}, true)
		s.disturbed(s.Nodes(), func() {})
		for _, n := range s.Nodes() {
			got := must(s.at(n).Get(ctx, "price")).String()
			s.Require("S7", got == value, "%s serves %.9q", n.Name(), got)
		}
		s.OK(s.Healthy(ctx))
	})
	s.verify("S7", s.at(odd), keys)
}
