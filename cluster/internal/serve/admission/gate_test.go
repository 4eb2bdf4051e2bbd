package admission

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/diskspace"
	"github.com/conclavehq/conclave/cluster/internal/serve/quota"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// rig is a gate with fixed measurements, and a shard whose leader queues commands but decides none.
type rig struct {
	*Gate
	t       *testing.T
	disk    diskspace.Measurement
	reports peers.Reports
	state   measured
	leader  *leader.Leader
	claims  chan []byte
	format  uint32
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, format: entry.Format, claims: make(chan []byte), state: measured{keyBytes: func(uint32, []byte, []byte) int64 { return 80 << 20 }}}
	r.Gate = New(Options{
		Name: "self", Disk: func() *diskspace.Measurement { return &r.disk }, Reports: func() peers.Reports { return r.reports },
		Tenant: func(uint32) *quota.Tenant { return nil }, Hosts: func(node string, _ uint64) bool { return node != "elsewhere" },
		DiskIn: func(uint64) *diskspace.Measurement { return &r.disk }, Format: func() uint32 { return r.format },
	})
	r.leader = leader.New(r, r.state, leader.Config{MaxOps: 1 << 20, MaxBytes: 1 << 30})
	return r
}

func (r *rig) Shard() uint64                          { return 2 }
func (r *rig) State() replica.State                   { return r.state }
func (r *rig) Leader() *leader.Leader                 { return r.leader }
func (r *rig) Leads() (uint64, <-chan struct{})       { return 1, nil }
func (r *rig) ResultC() chan dragonboat.RequestResult { return nil }
func (r *rig) Release()                               {}

func (r *rig) Propose(claim []byte) (leader.Proposal, error) {
	r.claims <- claim
	return r, nil
}

func (r *rig) lead() {
	var running sync.WaitGroup
	running.Go(func() { r.leader.Run(r.t.Context()) })
	r.t.Cleanup(running.Wait)
	<-r.claims
}

// submit returns a "+" for each command that is queued, and a "-" for each that lacks space.
func (r *rig) submit(commands ...string) (outcomes string) {
	r.t.Helper()
	var all [][]byte
	for _, command := range commands {
		all = append(all, encode(r.t, command))
	}
	pending, err := r.Submit(r, make([]leader.Pending, 0, len(all)), all)
	if err != nil {
		r.t.Fatal(err)
	}
	for _, place := range pending {
		select {
		case <-place.Done():
			if _, err := place.Outcome(); errors.Is(err, api.ErrNoSpace) {
				outcomes += "-"
			}
		default:
			outcomes += "+"
		}
	}
	return outcomes
}

func TestCommandsThatAreNotQueuedAreRefunded(t *testing.T) {
	r := newRig(t)
	r.disk.Spare = new(int64(100 << 20))
	if _, err := r.Submit(r, nil, [][]byte{encode(t, "delete_range{}")}); !errors.Is(err, leader.ErrNotApplied) {
		t.Fatalf("a replica that does not lead: %v", err)
	}
	r.lead()
	if got := r.submit("delete_range{}", "delete_range{}", "put{}", `delete_range{} request_id{client:"resent"}`); got != "+-++" {
		t.Errorf("outcomes %s", got)
	}
}

func TestWorstNodeOfAShard(t *testing.T) {
	r, now := newRig(t), time.Now()
	r.disk = diskspace.Measurement{State: 100, Spare: new(int64(500))}
	worst := &peerv1.StatusResponse{NoSpace: true, ResultsAtLimit: true, MemoryPressure: critical, MostMemory: &peerv1.MemoryUse{}, SpareBytes: new(int64(1))}
	r.reports = peers.Reports{
		{Node: "dead", Status: worst, Asked: now.Add(-2 * peers.ReportLasts)},
		{Node: "elsewhere", Status: worst, Asked: now},
		{Node: "old", Status: &peerv1.StatusResponse{}, Asked: now},
	}
	for _, step := range []struct {
		node   string
		status *peerv1.StatusResponse
		want   nodes
	}{
		{"x", &peerv1.StatusResponse{SpareBytes: new(int64(200))}, nodes{spare: 200}},
		{"y", &peerv1.StatusResponse{SpareBytes: new(int64(199)), MemoryPressure: atShare}, nodes{levels: memoryHigh, fullest: "y", pressure: atShare, tight: true, spare: 199}},
		{"near", &peerv1.StatusResponse{NearNoSpace: true}, nodes{levels: levels{memory: high, jobSpace: high}, fullest: "y", pressure: atShare, tight: true, spare: 199}},
		{"short", &peerv1.StatusResponse{NoSpace: true}, nodes{levels: levels{memory: high, jobSpace: full, keySpace: full, leasedSpace: full}, fullest: "y", pressure: atShare, tight: true, spare: 199}},
		{"z", worst, nodes{levels: exhausted, fullest: "z", pressure: critical, most: worst.MostMemory, tight: true, spare: 1}},
	} {
		r.reports = append(r.reports, peers.NodeStatus{Node: step.node, Status: step.status, Asked: now})
		if got := r.nodesOf(2); got != step.want {
			t.Errorf("with %s: %+v, want %+v", step.node, got, step.want)
		}
	}
	if got := fmt.Sprint(r.Alarms()); got != "[elsewhere short z] [elsewhere y z]" {
		t.Errorf("alarms: %s", got)
	}
}

// Guarantee N1: a node that is aside limits only the shards that need it.
func TestAsideNodeLimitsTheShardsThatNeedIt(t *testing.T) {
	r := newRig(t)
	r.reports = peers.Reports{{Node: "full", Asked: time.Now(), Status: &peerv1.StatusResponse{
		Fitness: &peerv1.Fitness{Condition: "low_disk", NeededIn: &peerv1.NeededIn{ShardIds: []uint64{4}, NoSpace: true}},
	}}}
	if spared, needed, alarms := r.nodesOf(2).levels, r.nodesOf(4).levels, fmt.Sprint(r.Alarms()); spared != unlimited || needed != diskLimit || alarms != "[full] []" {
		t.Errorf("the limits are %v and %v, and the alarms %s", spared, needed, alarms)
	}
}

func TestPressureFollowsTheState(t *testing.T) {
	var used int64
	g := New(Options{MemoryLimit: 1600, MemoryUsed: func() int64 { return used }})
	for _, step := range []struct {
		used int64
		want peerv1.MemoryPressure
	}{{1599, none}, {1600, atShare}, {1799, atShare}, {1800, critical}, {1700, critical}, {1699, atShare}, {1500, atShare}, {1499, none}, {1599, none}} {
		used = step.used
		if g.measureMemory(); g.Pressure() != step.want {
			t.Fatalf("with %d bytes: %v, want %v", used, g.Pressure(), step.want)
		}
	}
}

// Query knows the requests of the client "resent", the leases with a positive ID, and the queue "dead".
func (measured) Query(_ context.Context, q *queryv1.Query) (*queryv1.Answer, error) {
	if q.GetGetQueue().GetQueue() == "dead" {
		return &queryv1.Answer{Body: &queryv1.Answer_GetQueue{GetQueue: &queryv1.GetQueueResult{Stats: &queryv1.QueueStats{Dead: 1}}}}, nil
	}
	if q.GetGetLease().GetLeaseId() < 0 {
		return &queryv1.Answer{Refusal: &logv1.Refusal{Reason: logv1.Reason_REASON_LEASE_NOT_FOUND}}, nil
	}
	return &queryv1.Answer{Body: &queryv1.Answer_FindRequest{FindRequest: &queryv1.FindRequestResult{Decided: q.GetFindRequest().GetClient() == "resent"}}}, nil
}

// Promise S6.
func TestReserveOfSessions(t *testing.T) {
	r, last := newRig(t), 0
	r.lead()
	r.disk.ReserveUsed = true
	open := func(namespace, sign, n, want int) {
		t.Helper()
		var grants []string
		for range n {
			last++
			grants = append(grants, fmt.Sprintf("namespace_id:%d grant_lease{lease_id:%d card{}}", namespace, sign*last))
		}
		if got := strings.Count(r.submit(grants...), "+"); got != want {
			t.Fatalf("%d of %d sessions in namespace %d, want %d", got, n, namespace, want)
		}
	}
	began := time.Now()
	open(1, -1, 3, 3)
	open(1, 1, namespaceReserve, namespaceReserve-3)
	r.sessions.sweep(t.Context(), r.atLimit, began) // the first three may still commit
	open(1, 1, 1, 0)
	r.sessions.sweep(t.Context(), r.atLimit, time.Now().Add(time.Minute))
	open(1, 1, 4, 3)
	for namespace := 2; namespace <= nodeReserve/namespaceReserve; namespace++ {
		open(namespace, 1, namespaceReserve, namespaceReserve)
	}
	open(99, 1, assured+1, assured)

	r.disk.ReserveUsed = false
	r.sessions.sweep(t.Context(), r.atLimit, time.Now().Add(2*time.Minute))
	r.disk.ReserveUsed = true
	open(1, 1, 1, 0) // the limit has only just ended

	r.disk.ReserveUsed = false
	r.sessions.sweep(t.Context(), r.atLimit, time.Now().Add(time.Hour))
	r.disk.ReserveUsed = true
	open(1, 1, namespaceReserve+1, namespaceReserve)
}

// Large cards take several slots, and a process that restarts in a loop does not get its slots back at once.
func TestReserveBoundsTheState(t *testing.T) {
	r := newRig(t)
	r.lead()
	r.disk.ReserveUsed = true
	var grants []string
	for i := range namespaceReserve {
		grants = append(grants, fmt.Sprintf("request_id{sequence:1} grant_lease{lease_id:%d card{purpose:%q}}", -1-i, strings.Repeat("x", 9*slotBytes)))
	}
	for _, step := range []struct {
		after time.Duration
		want  int
	}{{0, namespaceReserve / 10}, {lingers / 2, 0}, {2 * lingers, namespaceReserve / 10}} {
		r.sessions.sweep(t.Context(), r.atLimit, time.Now().Add(step.after))
		if got := strings.Count(r.submit(grants[:200]...), "+"); got != step.want {
			t.Errorf("after %v: %d sessions, want %d", step.after, got, step.want)
		}
		grants = grants[200:]
	}
}
