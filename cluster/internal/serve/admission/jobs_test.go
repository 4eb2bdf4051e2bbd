package admission

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Guarantee Q23: near a limit, whatever may add a job is rejected, and nothing else.
func TestJobsAreRejectedNearALimit(t *testing.T) {
	for command, rejected := range map[string]bool{
		`enqueue{queue:"y"}`:                                   true,
		`run_schedule{name:"s"}`:                               true,
		`txn{success{put{}} failure{txn{success{enqueue{}}}}}`: true,
		`enqueue{queue:"y"} request_id{client:"resent"}`:       false,
		`put{key:"k"}`:                                         false,
		`acquire_mutex{name:"m"}`:                              false,
		`claim_jobs{queue:"x"}`:                                false,
		`ack_job{queue:"x" result:"r"}`:                        false,
	} {
		for near, want := range map[nodes]error{{near: true}: api.ErrNoSpace, {nearing: true}: api.ErrOverloaded} {
			r := newRig(t)
			err := (&batch{gate: r.Gate, to: r, nodes: near}).check(&candidate{encoded: encode(t, command)})
			if rejected && !errors.Is(err, want) || !rejected && err != nil {
				t.Errorf("%s with %+v: %v", command, near, err)
			}
		}
	}
}

// Guarantee Q23: a backlog that has reached the limit of new jobs can still run its next steps.
func TestNextStepsNearALimit(t *testing.T) {
	for of, want := range map[nodes]error{{near: true}: nil, {near: true, resultsAtLimit: true}: api.ErrNoSpace} {
		r := newRig(t)
		step := candidate{encoded: encode(t, `txn{success{ack_job{queue:"x"}} success{enqueue{queue:"y"}}}`)}
		if err := (&batch{gate: r.Gate, to: r, nodes: of}).check(&step); !errors.Is(err, want) {
			t.Errorf("with %+v: %v", of, err)
		}
	}
}

// Guarantee Q23: a result is stored at every limit. One that uses the reserve stops the queue's grants.
func TestResultsAtALimit(t *testing.T) {
	for _, c := range []struct {
		reached limits
		granted int
	}{{diskLimit, 0}, {memoryLimits, 1}} {
		s := newApplying(t)
		s.must(0, withClaim+withJob)
		s.must(c.reached, `txn{success{ack_job{queue:"x" job_id:1 receipt:3 result:"`+strings.Repeat("r", 2000)+`"}}}`)
		job := s.model.Ask(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_GetJob{GetJob: &queryv1.GetJob{Queue: "x", JobId: 1}}})
		granted := s.must(c.reached, `claim_jobs{queue:"x" lease_id:1}`).GetClaimJobs().GetJobs()
		if stored := len(job.GetGetJob().GetJob().GetResult()); stored != 2000 || len(granted) != c.granted {
			t.Errorf("%+v: %d bytes are stored, and %d jobs granted", c, stored, len(granted))
		}
	}
}

// Leased keys are locks, unless they are what fills the memory.
func TestLeasedKeysAtTheMemoryLimit(t *testing.T) {
	command := &logv1.Command{NamespaceId: 1, Body: &logv1.Command_Put{Put: &logv1.Put{LeaseId: 1}}}
	for most, rejected := range map[*peerv1.MemoryUse]bool{
		{NamespaceId: 1, Kind: keys.KindJobs.String()}:       false,
		{NamespaceId: 2, Kind: keys.KindLeasedKeys.String()}: false,
		{NamespaceId: 1, Kind: keys.KindLeasedKeys.String()}: true,
		nil: true, // a node that has not reported yet
	} {
		if got := (&batch{gate: new(Gate), nodes: nodes{most: most}}).classifyWrites(command); (got&memoryLimit != 0) != rejected || got&criticalMemory == 0 {
			t.Errorf("with %v, the limits are %b", most, got)
		}
	}
}

// Guarantee S8: a lease for each key accumulates, so it is rejected before the locks of other namespaces.
func TestLongLeasesAtTheMemoryLimit(t *testing.T) {
	for _, c := range []struct {
		namespace uint32
		kind      keys.Kind
		ttlMS     int64
		rejected  bool
	}{
		{1, keys.KindSessions, 3_600_000, true},
		{1, keys.KindLeasedKeys, 3_600_000, true},
		{1, keys.KindSessions, 60_000, false},
		{1, keys.KindJobs, 3_600_000, false},
		{2, keys.KindSessions, 3_600_000, false},
	} {
		b := &batch{nodes: nodes{most: &peerv1.MemoryUse{NamespaceId: c.namespace, Kind: c.kind.String()}}}
		command := &logv1.Command{NamespaceId: 1, Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{TtlMs: c.ttlMS}}}
		if got := b.classifyGrowing(command); (got&memoryLimit != 0) != c.rejected {
			t.Errorf("%+v: the limits are %b", c, got)
		}
		if b.nodes.nearCritical = true; (b.classifyGrowing(command)&memoryLimit != 0) != (c.ttlMS > 60_000) {
			t.Errorf("%+v: the limits are wrong halfway to critical", c)
		}
	}
}

// Guarantee Q23: after a limit has rejected a handler, its next steps may use the reserve, but not its queue's producer.
func TestRejectedHandlers(t *testing.T) {
	rejections := []string{
		noEffect + `namespace "a" uses 9 bytes and is over its size quota of 8`,
		noEffect + "a node is low on disk space or over its quota",
		noEffect + (&api.MemoryError{Node: "n1"}).Error(),
		"wrapped: " + noEffect + errReclaiming.Error(),
	}
	for _, text := range append(rejections, "no such user", noEffect+`namespace "a" is over its write quota`) {
		for _, field := range []string{"reason", "stack"} {
			s := newApplying(t)
			s.must(0, `enqueue{queue:"idle"}; enqueue{queue:"x" max_attempts:1}; claim_jobs{queue:"x" lease_id:1}`)
			result, err := s.apply(diskLimit, s.parse(fmt.Sprintf(`nack_job{queue:"x" job_id:1 receipt:$rev %s:%q} request_id{client:"worker" sequence:1}`, field, text)))
			testkit.Must(t, err)
			if !result.GetNackJob().GetDead() {
				t.Errorf("%s %q: the attempt did not count", field, text)
			}
			stalled := slices.Contains(rejections, text)
			for job, fits := range map[string]bool{
				`namespace_id:1 enqueue{queue:"x"} request_id{client:"worker" sequence:2}`:   stalled,
				`namespace_id:1 enqueue{queue:"y"} request_id{client:"nested" sequence:2}`:   stalled,
				`namespace_id:1 enqueue{queue:"x"} request_id{client:"producer" sequence:2}`: false,
				`namespace_id:1 enqueue{queue:"idle"}`:                                       false,
				`namespace_id:1 enqueue{queue:"x"}`:                                          false,
				`namespace_id:2 enqueue{queue:"y"} request_id{client:"worker" sequence:2}`:   false,
				`namespace_id:1 txn{guards{claim{queue:"x"}} success{enqueue{queue:"x"}}}`:   true,
				`namespace_id:1 txn{guards{mutex{name:"x"}} success{enqueue{queue:"x"}}}`:    false,
				`namespace_id:1 run_schedule{name:"s"}`:                                      false,
			} {
				for _, of := range []nodes{{near: true}, {reached: memoryLimit}} {
					if err := (&batch{gate: s.Gate, to: s, nodes: of}).check(&candidate{encoded: encode(t, job)}); (err == nil) != fits {
						t.Errorf("%s %q: %s with %+v: %v", field, text, job, of, err)
					}
				}
			}
		}
	}
}

// Guarantee Q23: at the memory limit, next steps fit, but are rejected before locks.
func TestNextStepsAtTheMemoryLimit(t *testing.T) {
	for of, fits := range map[nodes]bool{{reached: memoryLimit}: true, {reached: memoryLimit, nearCritical: true}: false, {reached: memoryLimits}: false} {
		r := newRig(t)
		step := candidate{encoded: encode(t, `txn{success{ack_job{queue:"x"}} success{enqueue{queue:"y"}}}`)}
		if err := (&batch{gate: r.Gate, to: r, nodes: of}).check(&step); (err == nil) != fits {
			t.Errorf("with %+v: %v", of, err)
		}
	}
}
