package fault

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/faults/drill"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// Simulated are the faults that only a simulation has.
var Simulated = []Fault{
	{ID: "F33", Name: "crash-point", Family: "disk", Disks: true, Every: 500 * time.Millisecond, Hold: 3 * time.Second, Inject: crashPoint,
		Flags: frequentSnapshots,
		What:  "a node loses power at a random disk call of a start, flush, snapshot or move, up to three times in a row"},
	{ID: "F34", Name: "state-limit", Family: "load", Every: 2 * time.Second, Hold: 2 * time.Second, Inject: stateLimit,
		Proves: []string{"S6", "S8"},
		Flags:  []string{"--memory-limit", "128MiB"},
		What:   "the in-memory state reaches the nodes' limit while clients wait, and shrinks again"},
	{ID: "F35", Name: "restore-crash", Family: "mixed", Disks: true, Every: time.Second, Inject: restoreCrash,
		What: "a node loses power while a namespace is saved or restored"},
	{ID: "F36", Name: "drain-at-limit", Family: "load", Disks: true, Every: time.Second, Hold: time.Second, Inject: drainAtLimit,
		Proves: []string{"Q23", "S5", "S6"},
		What:   "a disk runs low, or a namespace reaches a quota: workers and waiters must still finish"},
	{ID: "F37", Name: "undo-crash", Family: "mixed", Disks: true, Every: time.Second, Inject: undoCrash,
		What: "a node loses power while deleted keys are reverted beside a writer, in a protected namespace"},
	{ID: "F38", Name: "damage-quorum", Family: "disk", Every: 2 * time.Second, Hold: time.Second, Inject: damageQuorum,
		Proves: []string{"S7"},
		Flags:  []string{"--corrupt-check-time", "3s", "--snapshot-catchup-entries", "1000"}, // the intact replica may lag
		What:   "a shard's state is damaged on several nodes, or while others are down: it must recover from the remaining replica"},
	drilled("F39", "recovery-drills", "separate clusters are restored from a backup and from stopped nodes, and forced from a survivor or a standby", drill.Recovery...),
	drilled("F40", "placement-drills", "separate clusters drain a node, repair the replicas of a lost one, and rescue a shard", drill.Placement...),
	drilled("F41", "storage-drills", "separate clusters finalize an upgrade, delete a large range, and rebuild a replica that has diverged", drill.Storage...),
	drilled("F42", "time-drills", "separate clusters have wrong clocks, stall, stop for longer than a TTL, and convert an old schedule", drill.Time...),
	drilled("F43", "login-drills", "separate clusters revoke tokens and JWTs, require logins with ID tokens, and isolate tenants", drill.Logins...),
	drilled("F44", "etcd-drills", "separate clusters serve etcd's v2 API, watches, maintenance calls and member calls", drill.Etcd...),
	drilled("F45", "unwell-drills", "separate clusters have a slow, a full and a hung node, and then lose another; one runs jobs at a quota", drill.Unwell...),
}

// crashPoint is F33. Half of the time the node is down first, so that it needs a snapshot.
func crashPoint(ctx context.Context, s *Scene) error {
	n, release, err := s.one(ctx, 0.3)
	if err != nil {
		return err
	}
	defer release()
	disk, ok := n.Disk().(rig.SimulatedDisk)
	if !ok {
		return errors.New("crash points need a simulation")
	}
	s.begin(n.Name(), false)
	if s.Rand.IntN(2) == 0 {
		n.Kill()
		if err := s.outdate(ctx); err != nil {
			return err
		}
	}
	for range 1 + s.Rand.IntN(3) {
		if ended(n) {
			if err := n.Start(ctx); err != nil {
				return err
			}
		}
		// Short and long sequences of calls are equally likely to be interrupted.
		cancel := disk.PowerLossAt(1+s.Rand.IntN(64<<s.Rand.IntN(4)), func(call string) {
			n.Doom()
			s.target += ", before " + call
		})
		pause.Unless(ctx, n.Exited(), s.Hold)
		cancel()
		if err := losePower(n); err != nil { // if it has made fewer calls
			return err
		}
	}
	return s.powerBack(ctx, n)
}
