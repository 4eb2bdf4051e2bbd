package fitness

import (
	"slices"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/condition"
)

const ms = time.Millisecond

var (
	fast = voter{path: 2 * ms, cost: 2 * ms}
	slow = voter{path: 300 * ms, cost: 300 * ms}
	far  = voter{path: 400 * ms, cost: 2 * ms}
)

func among(others ...voter) observation {
	return observation{write: ms, quorum: (len(others)+1)/2 + 1, others: others, shards: []support{{shard: api.SystemShard, quorumWithout: true, spaceWithout: true}}}
}

func (o observation) with(change func(*observation)) observation {
	change(&o)
	return o
}

func slowDisk(o *observation) { o.write = 300 * ms }
func hungDisk(o *observation) { o.write = time.Minute }
func slowCPU(o *observation)  { o.late = 60 * ms }
func lowDisk(o *observation)  { o.lowDisk = true }

// during repeats an observation, and returns the last condition.
func (j *judge) during(d time.Duration, o observation) (c condition.Condition) {
	for range d / step {
		c = j.next(o).condition
	}
	return c
}

// Guarantee N1.
func TestConditions(t *testing.T) {
	recovering, stuck := voter{path: 2 * ms, cost: 2 * ms, slow: true}, voter{path: time.Minute, cost: time.Minute}
	for name, test := range map[string]struct {
		observation
		want condition.Condition
	}{
		"healthy":                        {among(fast, fast), condition.Well},
		"slow disk":                      {among(fast, fast).with(slowDisk), condition.SlowDisk},
		"hung disk, and no writes":       {among(fast, fast).with(hungDisk), condition.Stale},
		"all disks hung":                 {among(stuck, stuck).with(hungDisk), condition.Well},
		"slow CPU":                       {among(fast, fast).with(slowCPU), condition.SlowCPU},
		"slow links":                     {among(far, far), condition.SlowNetwork},
		"one slow link":                  {among(fast, far), condition.Well},
		"distant learner":                {among(far, far).with(func(o *observation) { o.learner = true }), condition.Well},
		"all slow":                       {among(slow, slow).with(slowDisk), condition.Well},
		"two of three slow":              {among(fast, slow).with(slowDisk), condition.Well},
		"two of five slow":               {among(fast, fast, fast, slow).with(slowDisk), condition.SlowDisk},
		"three of five slow":             {among(fast, fast, slow, slow).with(slowDisk), condition.Well},
		"slow, and another down":         {among(fast).with(slowDisk), condition.Well},
		"alone":                          {among().with(slowDisk), condition.Well},
		"busy after a handover":          {among(fast, recovering).with(slowCPU), condition.Well},
		"slow disk after a handover":     {among(fast, recovering).with(slowDisk), condition.SlowDisk},
		"stale":                          {among(fast, fast).with(func(o *observation) { o.stale = true }), condition.Stale},
		"low disk":                       {among(fast, fast).with(lowDisk), condition.LowDisk},
		"low disk, and little on others": {among(fast, fast).with(func(o *observation) { o.lowDisk, o.shards[0].spaceWithout = true, false }), condition.Well},
	} {
		if got := new(judge).during(6*time.Second, test.observation); got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}

func TestSinglePauseChangesNothing(t *testing.T) {
	var j judge
	j.next(among(fast, fast).with(func(o *observation) { o.late = time.Hour }))
	for range 4 * slowSteps {
		if c := j.next(among(fast, fast)).condition; c != condition.Well {
			t.Fatalf("the node is %q", c)
		}
	}
}

func TestRelapsesProlongTheRecovery(t *testing.T) {
	var j judge
	well := among(fast, fast)
	episode := func(want time.Duration) {
		t.Helper()
		j.during(6*time.Second, well.with(slowDisk))
		if early, late := j.during(want, well), j.during(3*time.Second, well); early != condition.SlowDisk || late != condition.Well {
			t.Errorf("after %v, the node is %q, and then %q", want, early, late)
		}
	}
	for _, seconds := range []time.Duration{30, 60, 120, 240, 480, 480} {
		episode(seconds * time.Second)
	}
	j.during(9*time.Minute, well)
	episode(30 * time.Second)
}

func TestFullNodeReturnsOnlyWhenNeeded(t *testing.T) {
	var j judge
	o := among(fast, fast).with(lowDisk)
	j.next(o)
	if o.shards[0].spaceWithout = false; j.next(o).condition != condition.LowDisk {
		t.Error("it returned because the others have less space")
	}
	if o.shards[0].quorumWithout = false; j.next(o).condition != condition.Well || j.next(o).mayStepAside {
		t.Error("it stays aside although the quorum needs it")
	}
}

func TestFullNodeReturnsOnlyInTheShardsThatNeedIt(t *testing.T) {
	o := among(fast, fast, fast).with(lowDisk)
	o.shards = append(o.shards, support{shard: 2}, support{shard: 4, quorumWithout: true, spaceWithout: true}, support{shard: 6, quorumWithout: true})
	var j judge
	for range 2 {
		if v := j.next(o); v.condition != condition.LowDisk || !slices.Equal(v.neededShards, []uint64{2, 6}) {
			t.Errorf("the node is %q, and needed in %v", v.condition, v.neededShards)
		}
	}
	o.shards[3].othersLowOnDisk = true
	if v := new(judge).next(o); v.mayStepAside {
		t.Error("it steps aside although the disks of a shard fill together")
	}
}

func TestRepeatedFreezes(t *testing.T) {
	freeze := func(o *observation) { o.late = 2 * time.Second }
	for name, test := range map[string]struct {
		others voter
		want   condition.Condition
	}{"one node": {fast, condition.SlowCPU}, "all nodes": {slow, condition.Well}} {
		var j judge
		between := among(test.others, test.others)
		for round := range 10 {
			j.next(between.with(freeze))
			if got := j.during(8*time.Second, between); round > 0 && got != test.want {
				t.Errorf("%s: %q after freeze %d, want %q", name, got, round+1, test.want)
			}
		}
		if got := j.during(2*time.Minute, between); got != condition.Well {
			t.Errorf("%s: %q after the last freeze", name, got)
		}
	}
}
