package fitness

import (
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/diskspace"
	"github.com/conclavehq/conclave/cluster/internal/replica"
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
	leastIntake = 64 << 10
)

// intake keeps replication from filling this node's disk. Admission does that only for the nodes that keep up.
type intake struct {
	// exhausted counts the steps since the node, while aside, began to use its reserve.
	exhausted int
	behind    latch
	log       zerolog.Logger
}

// newIntake returns the intake of a node that has just started, and may have missed anything.
func newIntake(log zerolog.Logger) intake {
	return intake{behind: latch{on: true}, log: log.Sample(&zerolog.BurstSampler{Burst: 1, Period: time.Minute})}
}

func (in *intake) next(replicas *replica.Host, disk *diskspace.Measurement, v verdict, stale bool) {
	if v.condition != condition.LowDisk || !disk.LowOnDisk {
		in.exhausted = 0
	} else if disk.ReserveUsed || in.exhausted > 0 {
		in.exhausted++
	}
	drop := in.exhausted > handoverSteps || in.exhausted > 0 && !slices.ContainsFunc(replicas.All(), (*replica.Replica).Leads)
	in.behind.set(drop || stale, 1, caughtUpSteps)
	reserve := disk.Least / 2
	if v.needed {
		reserve = min(reserve, lastReserve)
	}
	limited, share := in.behind.on && disk.Least > 0, (disk.Free-reserve)/spareShare
	if limited && stale && !drop && share < leastIntake {
		in.log.Error().Int64("free_bytes", disk.Free).Msg("this node catches up very slowly, because its disk is almost full: free some space")
	}
	replicas.LimitEntries(limited, max(leastIntake, share))
	replicas.DropMessages(drop)
}
