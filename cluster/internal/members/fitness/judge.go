package fitness

import (
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/condition"
)

const (
	// A node is slow if its cost exceeds slowRatio times that of the others by slowMargin.
	slowRatio  = 4
	slowMargin = 25 * time.Millisecond
	// never is the cost of a node that reaches no quorum.
	never = time.Minute

	// These are numbers of steps. A delay is the mean of meanSteps samples, and must be high for twice
	// as long, so that a single pause changes nothing.
	meanSteps  = 8
	slowSteps  = 2 * meanSteps
	staleSteps = 8
	// A slow node is well again after recoverySteps (30 s). Each relapse doubles that, up to
	// maxRecoverySteps (8 minutes), until the node has been well for that long.
	recoverySteps    = 120
	maxRecoverySteps = 16 * recoverySteps

	// A timer that is late by frozen shows a pause that costs an election. Two within freezeSteps (a minute)
	// count as a lasting delay.
	frozen      = time.Second
	freezeSteps = 240

	// hung is how long a write to a disk that hangs has lasted.
	hung = 3 * time.Second
)

// voter is another voter that has a current report and is not aside.
type voter struct {
	// path is how long it takes to acknowledge an entry of this node, and cost what it reports.
	path, cost time.Duration
	slow       bool
}

// observation is what a node knows at one step.
type observation struct {
	// write is how long a write to the Raft log takes, and late how long a timer of the process waits for a CPU.
	write, late time.Duration
	// quorum is the size of a quorum of the cluster's voters.
	quorum  int
	others  []voter
	learner bool
	// stale is set if a replica is stale, and a quorum of its shard is not.
	stale   bool
	lowDisk bool
	// noSnapshot is set if the disk cannot hold the snapshot that a replica needs.
	noSnapshot bool
	// shards has those of which it has a replica.
	shards []support
}

// support is what the other voters of a shard can do without this node.
type support struct {
	shard uint64
	// quorumWithout is set if they have a quorum. spaceWithout is set if that quorum also has ample disk space.
	quorumWithout, spaceWithout bool
	// othersLowOnDisk is set if some of them run, and none has ample disk space.
	othersLowOnDisk bool
}

// verdict is the result of one step.
type verdict struct {
	condition condition.Condition
	// delay is what the node adds to a commit as a follower, and cost what a commit takes if it leads.
	delay, cost time.Duration
	// mayStepAside is set if the node steps aside when its disk is low.
	mayStepAside bool
	// neededShards has the shards that its disk limits nevertheless, and that it keeps replicating.
	neededShards []uint64
	// neededForQuorum is set if one of its shards has no quorum without it.
	neededForQuorum bool
	// asideSince is when the node stepped aside, if it is aside.
	asideSince time.Time
}

// judge turns observations into verdicts.
type judge struct {
	writes, lates [meanSteps]time.Duration
	steps         int
	slow, stale   latch
	cause         condition.Condition
	// recovery is the number of steps for which the node must be fast again, and well the step since which it is well.
	recovery, well int
	lowDisk        bool
	neededShards   []uint64
	// freezes has the steps of the last two freezes, the earlier first; 0 is none.
	freezes [2]int
}

func (j *judge) next(o observation) (v verdict) {
	j.writes[j.steps%meanSteps], j.lates[j.steps%meanSteps] = o.write, o.late
	j.steps++
	write, late := mean(j.writes[:]), mean(j.lates[:])
	if o.late >= frozen {
		j.freezes = [2]int{j.freezes[1], j.steps}
	}
	if j.freezes[0] > 0 && j.steps-j.freezes[0] < freezeSteps {
		late = max(late, frozen/4)
	}
	v.delay, v.cost = write+late, write+late
	if !o.learner {
		v.cost = max(v.delay, nth(o.others, o.quorum-1, func(other voter) time.Duration { return other.path }))
	}
	cause := condition.SlowNetwork
	if 4*write >= v.cost && write >= late {
		cause = condition.SlowDisk
	} else if 4*late >= v.cost {
		cause = condition.SlowCPU
	}
	j.judgeSpeed(cause, exceeds(v.cost, nth(o.others, o.quorum, func(other voter) time.Duration {
		// Load can make any leader wait for a CPU or the network. It must not pass from node to node.
		if other.slow && cause != condition.SlowDisk && !j.slow.on {
			return never
		}
		return other.cost
	})))
	// The replicas of idle shards stay current without their disk, but would fail at the next write.
	v.neededForQuorum = slices.ContainsFunc(o.shards, func(s support) bool { return !s.quorumWithout })
	j.stale.set(o.stale || j.slow.on && !v.neededForQuorum && o.write >= hung, staleSteps, staleSteps)

	v.mayStepAside, v.neededShards = j.mayStepAside(o.shards)
	j.lowDisk, j.neededShards = o.lowDisk && v.mayStepAside, v.neededShards
	switch {
	case j.lowDisk, j.stale.on && o.noSnapshot:
		v.condition = condition.LowDisk
	case j.stale.on:
		v.condition = condition.Stale
	case j.slow.on:
		v.condition = j.cause
	}
	return v
}

// mayStepAside reports whether the cluster can do without this node's disk, and in which shards it cannot. The system shard has all
// voters, so it decides the former, unless the disks of a shard fill together.
func (j *judge) mayStepAside(shards []support) (mayStepAside bool, neededShards []uint64) {
	for _, s := range shards {
		// A node that has dropped entries may lack the disk space for them, so it stays aside while the others can do without it.
		if s.spaceWithout || s.quorumWithout && j.lowDisk && !slices.Contains(j.neededShards, s.shard) {
			continue
		}
		if s.shard == api.SystemShard || s.othersLowOnDisk && !j.lowDisk {
			return false, nil
		}
		neededShards = append(neededShards, s.shard)
	}
	return true, neededShards
}

func (j *judge) judgeSpeed(cause condition.Condition, slow bool) {
	was := j.slow.on
	j.slow.set(slow, slowSteps, j.recovery)
	switch {
	case j.slow.on && !was:
		if j.steps-j.well > maxRecoverySteps {
			j.recovery = 0
		}
		j.cause, j.recovery = cause, min(max(2*j.recovery, recoverySteps), maxRecoverySteps)
	case was && !j.slow.on:
		j.well = j.steps
	}
}

// exceeds reports whether a cost is much higher than another one.
func exceeds(cost, other time.Duration) bool { return cost > slowRatio*other+slowMargin }

// nth returns the least value that n voters achieve.
func nth(voters []voter, n int, value func(voter) time.Duration) time.Duration {
	if n > len(voters) {
		return never
	}
	values := []time.Duration{0}
	for _, v := range voters {
		values = append(values, min(value(v), never))
	}
	slices.Sort(values)
	return values[n]
}

func mean(samples []time.Duration) (sum time.Duration) {
	for _, sample := range samples {
		sum += min(sample, never)
	}
	return sum / time.Duration(len(samples))
}

// latch follows a signal once that has differed from it for a number of steps in a row.
type latch struct {
	on      bool
	differs int
}

func (l *latch) set(signal bool, onAfter, offAfter int) {
	l.differs++
	if signal == l.on {
		l.differs = 0
	} else if signal && l.differs >= onAfter || !signal && l.differs >= offAfter {
		l.on, l.differs = signal, 0
	}
}
