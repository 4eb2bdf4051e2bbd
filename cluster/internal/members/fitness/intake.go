package fitness

import (
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/diskspace"
	"github.com/conclavehq/conclave/internal/api/condition"
)

const (
	// handoverSteps is how long a leader that has used its reserve of disk space may take to hand over.
	handoverSteps = 8
	// A node has caught up once it has not been stale for caughtUpSteps, which is longer than staleAfter.
	caughtUpSteps = 20
	// Until then, it accepts one part in spareShare of its spare disk space in each step. An entry takes
	// space in the log and again in the state, and the measurement lags.
	spareShare = 8
	// Its spare space is what exceeds half of its minimum or, if a quorum needs the node, lastReserve.
	lastReserve = 8 << 20
	// leastIntake is accepted in each step even without spare space, so that a quorum of full nodes still renews leases.
	// A node that is stale gets it only until it has accepted leastCatchUp.
	leastIntake, leastCatchUp = 64 << 10, 1 << 20
	// What a node has accepted takes space once more when the log is flushed. That is at most mostUnflushed.
	mostUnflushed = 64 << 20
)

// intake keeps replication from filling this node's disk. Admission does that only for the nodes that keep up.
type intake struct {
	// exhausted counts the steps since the node, while aside, began to use its reserve.
	exhausted int
	// behind is on while it drops messages or catches up, and catchingUp only in the second case.
	behind, catchingUp latch
	// taken is the size of the entries that it has accepted since it began to catch up.
	taken int64
	log   zerolog.Logger
}

// newIntake returns the intake of a node that has just started, and may have missed anything.
func newIntake(log zerolog.Logger) intake {
	return intake{behind: latch{on: true}, catchingUp: latch{on: true}, log: log.Sample(&zerolog.BurstSampler{Burst: 1, Period: time.Minute})}
}

// next limits the replicas for a step. stale reports whether a shard's replica is stale.
func (in *intake) next(replicas *replica.Host, disk *diskspace.Measurement, v verdict, stale func(shard uint64) bool) {
	if v.condition != condition.LowDisk || !disk.LowOnDisk {
		in.exhausted = 0
	} else if disk.ReserveUsed || in.exhausted > 0 {
		in.exhausted++
	}
	drop := in.exhausted > handoverSteps || in.exhausted > 0 && !slices.ContainsFunc(replicas.All(), (*replica.Replica).Leads)
	var kept []uint64
	if len(v.neededShards) > 0 { // those replicas need the catalog and the permissions
		kept = append(slices.Clip(v.neededShards), api.SystemShard)
	}
	catchingUp := slices.ContainsFunc(replicas.All(), func(r *replica.Replica) bool {
		return stale(r.Shard()) && (!drop || slices.Contains(kept, r.Shard()))
	})
	if in.catchingUp.set(catchingUp, 1, caughtUpSteps); !in.catchingUp.on {
		in.taken = 0
	}
	in.behind.set(drop || catchingUp, 1, caughtUpSteps)
	limited, bytes := in.behind.on && disk.Least > 0, allowance(disk, v.neededForQuorum, catchingUp, in.taken)
	if limited && catchingUp && bytes <= leastIntake {
		in.log.Error().Int64("free_bytes", disk.Free).Msg("this node cannot catch up, because its disk is almost full: free some space")
	}
	in.taken += replicas.LimitEntries(limited, bytes)
	if limited && bytes == 0 && !drop && !v.neededForQuorum { // the leader would send the same entries again after each heartbeat
		drop, kept = true, nil
		for _, r := range replicas.All() {
			if !stale(r.Shard()) {
				kept = append(kept, r.Shard())
			}
		}
	}
	replicas.DropMessages(drop, kept)
}

// allowance returns how many bytes of entries a node that is behind accepts in a step.
func allowance(disk *diskspace.Measurement, neededForQuorum, stale bool, taken int64) int64 {
	reserve := disk.Least / 2
	if neededForQuorum {
		reserve = min(reserve, lastReserve)
	}
	share := (disk.Free - reserve - min(taken, mostUnflushed)) / spareShare
	if stale && taken >= leastCatchUp {
		return max(0, share)
	}
	return max(leastIntake, share)
}
