package admission

import (
	"errors"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Guarantee Q23: near a limit, whatever may add a new job is rejected, and nothing else.
func TestJobsAreRejectedNearALimit(t *testing.T) {
	for command, rejected := range map[string]bool{
		`enqueue{queue:"y"}`:                                   true,
		`run_schedule{name:"s"}`:                               true,
		`txn{success{put{}} failure{txn{success{enqueue{}}}}}`: true,
		`enqueue{queue:"y"} request_id{client:"resent"}`:       false,
		`enqueue{queue:"y" continuing:true}`:                   false,
		`put{key:"k"}`:                                         false,
		`acquire_mutex{name:"m"}`:                              false,
		`claim_jobs{queue:"x"}`:                                false,
		`ack_job{queue:"x" result:"r"}`:                        false,
	} {
		for reclaiming, want := range map[bool]error{false: api.ErrNoSpace, true: api.ErrOverloaded} {
			r := newRig(t)
			r.disk.Near, r.disk.Nearing = !reclaiming, reclaiming
			err := (&batch{gate: r.Gate, to: r, nodes: r.nodesOf(2)}).check(&candidate{encoded: encode(t, command)})
			if rejected && !errors.Is(err, want) || !rejected && err != nil || r.JobsAtLimit(2, 1) == reclaiming {
				t.Errorf("%s, reclaiming: %t: %v", command, reclaiming, err)
			}
		}
	}
}

// Guarantee Q23: a result is stored at every level. At full, it stops its queue, whatever the size of the body,
// unless it is within the allowance or the state has shrunk.
func TestResultsAtALimit(t *testing.T) {
	for _, c := range []struct {
		reached       levels
		state         int64
		body, granted int
	}{{nearDisk, 50e3, 0, 1}, {diskLimit, 50e3, 0, 0}, {diskLimit, 49e3, 0, 0}, {diskLimit, 47e3, 0, 1}, {diskLimit, 100e3, 0, 1}, {memoryFull, 50e3, 5000, 1}} {
		s := newApplying(t)
		s.fullAt.Reached(0, 50e3, 0)
		s.disk.State = c.state
		s.must(unlimited, `enqueue{queue:"x" body:"`+strings.Repeat("b", 5000)+`"}; claim_jobs{queue:"x" lease_id:1}; `+withJob)
		s.must(c.reached, `txn{success{ack_job{queue:"x" job_id:1 receipt:3 result:"`+strings.Repeat("r", 2000)+`"}}}`)
		job := s.model.Ask(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_GetJob{GetJob: &queryv1.GetJob{Queue: "x", JobId: 1}}}).GetGetJob().GetJob()
		granted := s.must(c.reached, `claim_jobs{queue:"x" lease_id:1}`).GetClaimJobs().GetJobs()
		if len(job.GetResult()) != 2000 || len(job.GetBody()) != c.body || len(granted) != c.granted {
			t.Errorf("%+v: the result has %d bytes and the body %d, and %d jobs are granted", c, len(job.GetResult()), len(job.GetBody()), len(granted))
		}
	}
}

// Guarantee Q23.
func TestNothingIsClaimedAheadFromHighOn(t *testing.T) {
	for reached, want := range map[levels]int{unlimited: 3, nearDisk: 1, memoryHigh: 1, diskLimit: 1} {
		s := newApplying(t)
		s.must(unlimited, strings.Repeat(`enqueue{queue:"x"}; `, 3))
		claim := s.must(reached, `claim_jobs{queue:"x" lease_id:1 confirms:true max:3 ahead:2}`).GetClaimJobs()
		if len(claim.GetJobs()) != want || claim.GetAllowsAhead() != (want > 1) {
			t.Errorf("at %v: %v", reached, claim)
		}
	}
}

// Guarantee Q23: the attempts of a job whose handler a limit rejects outlast that limit.
func TestFailedJobsWaitLongerAtFull(t *testing.T) {
	for reached, want := range map[levels]int64{nearDisk: 1000, diskLimit: 5000, memoryFull: 5000} {
		s := newApplying(t)
		s.must(unlimited, withClaim)
		s.must(reached, `nack_job{queue:"x" job_id:1 receipt:$rev delay_ms:-1}`)
		job := s.model.Ask(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_GetJob{GetJob: &queryv1.GetJob{Queue: "x", JobId: 1}}}).GetGetJob().GetJob()
		if job.GetDueInMs() != want {
			t.Errorf("at %v, the job waits for %d ms", reached, job.GetDueInMs())
		}
	}
}

// Promise S4: before an upgrade is finalized, no field of the new format is logged.
func TestMarksBeforeFinalization(t *testing.T) {
	for _, reached := range []levels{nearDisk, diskLimit} {
		s := newApplying(t)
		s.format, s.model.Format = marksFormat-1, marksFormat-1
		step := s.parse(`txn{success{enqueue{queue:"x" continuing:true}}}`)
		s.FitFormat(step)
		if _, err := s.apply(unlimited, step); err != nil {
			t.Fatal(err)
		}
		s.must(reached, `claim_jobs{queue:"x" lease_id:1 confirms:true}; ack_job{queue:"x" job_id:1 receipt:$rev result:"r"}`)
	}
}

// Leased keys are locks, unless they are what fills the memory.
func TestLeasedKeysAtTheMemoryLimit(t *testing.T) {
	command := &logv1.Command{NamespaceId: 1, Body: &logv1.Command_Put{Put: &logv1.Put{LeaseId: 1}}}
	for most, want := range map[*peerv1.MemoryUse]demand{
		{NamespaceId: 1, Kind: keys.KindJobs.String()}:       leased,
		{NamespaceId: 2, Kind: keys.KindLeasedKeys.String()}: leased,
		{NamespaceId: 1, Kind: keys.KindLeasedKeys.String()}: manyLeased,
		nil: manyLeased, // a node that has not reported yet
	} {
		if got := (&batch{nodes: nodes{most: most}}).classifyWrites(command); got != want {
			t.Errorf("with %v, the demand is %v", most, got)
		}
	}
}
