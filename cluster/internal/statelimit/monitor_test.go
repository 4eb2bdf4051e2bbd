package statelimit

import (
	"slices"
	"testing"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

func TestPressureFollowsTheState(t *testing.T) {
	var used int64
	m := New(Options{Name: "a", Limit: 1600, Used: func() int64 { return used }})
	for _, step := range []struct {
		used int64
		want pressure
	}{{1599, none}, {1600, full}, {1799, full}, {1800, critical}, {1700, critical}, {1699, full}, {1500, full}, {1499, none}, {1599, none}} {
		used = step.used
		if m.check(time.Now()); m.Pressure() != step.want || (m.worst(2) == nil) != (step.want == none) {
			t.Fatalf("with %d bytes: %v, want %v", used, m.Pressure(), step.want)
		}
	}
}

func TestReportsOfPeers(t *testing.T) {
	hosts := map[uint64][]string{2: {"b", "c"}, 4: {"b", "old"}, 6: {"old"}}
	m := New(Options{
		Name: "a", Used: func() int64 { return 1 << 50 },
		Hosts: func(node string, shard uint64) bool { return slices.Contains(hosts[shard], node) },
	})
	m.Hear("b", &peerv1.StatusResponse{MemoryPressure: full})
	m.Hear("c", &peerv1.StatusResponse{MemoryPressure: critical})
	m.Hear("old", &peerv1.StatusResponse{})
	if got := m.Alarms(); !slices.Equal(got, []string{"b", "c"}) || m.worst(2).node != "c" || m.worst(4).node != "b" || m.worst(6) != nil {
		t.Errorf("alarms %v, worst %+v, %+v and %+v", got, m.worst(2), m.worst(4), m.worst(6))
	}
	m.check(time.Now().Add(2 * reportLasts))
	if got := m.Alarms(); len(got) != 0 || m.worst(2) != nil {
		t.Errorf("without a limit and after the reports expired: %v", got)
	}
}

func TestRejects(t *testing.T) {
	txn := func(ops ...*logv1.TxnOp) *logv1.Command {
		nested := &logv1.TxnOp{Op: &logv1.TxnOp_Txn{Txn: &logv1.Txn{Failure: ops}}}
		return &logv1.Command{Body: &logv1.Command_Txn{Txn: &logv1.Txn{Success: []*logv1.TxnOp{nested}}}}
	}
	put := func(lease int64) *logv1.TxnOp {
		return &logv1.TxnOp{Op: &logv1.TxnOp_Put{Put: &logv1.Put{LeaseId: lease}}}
	}
	ack := &logv1.TxnOp{Op: &logv1.TxnOp_AckJob{AckJob: &logv1.AckJob{}}}
	for _, c := range []struct {
		command *logv1.Command
		from    pressure // none: never
	}{
		{&logv1.Command{Body: &logv1.Command_Put{Put: &logv1.Put{}}}, none},
		{&logv1.Command{Body: &logv1.Command_Put{Put: &logv1.Put{LeaseId: 1}}}, full},
		{&logv1.Command{Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{}}}, full},
		{&logv1.Command{Body: &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{}}}, full},
		{&logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{}}}, critical},
		{&logv1.Command{Body: &logv1.Command_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{}}}, none},
		{&logv1.Command{Body: &logv1.Command_DeleteRange{DeleteRange: &logv1.DeleteRange{}}}, none},
		{&logv1.Command{Body: &logv1.Command_RestoreNamespace{RestoreNamespace: &logv1.RestoreNamespace{}}}, full},
		{&logv1.Command{Body: &logv1.Command_RestoreNamespace{RestoreNamespace: &logv1.RestoreNamespace{Abandon: true}}}, none},
		{&logv1.Command{Body: &logv1.Command_CreateNamespace{CreateNamespace: &logv1.CreateNamespace{Name: "default"}}}, none},
		{&logv1.Command{Body: &logv1.Command_UpdateInstance{UpdateInstance: &logv1.UpdateInstance{Status: logv1.InstanceStatus_INSTANCE_STATUS_DRAINING}}}, none},
		{&logv1.Command{Body: &logv1.Command_UpdateInstance{UpdateInstance: &logv1.UpdateInstance{Metadata: map[string]string{"k": "v"}}}}, full},
		{txn(put(0), ack), none},
		{txn(put(0), put(1)), full},
		{txn(&logv1.TxnOp{Op: &logv1.TxnOp_Enqueue{Enqueue: &logv1.Enqueue{}}}), full},
	} {
		encoded, err := c.command.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range []pressure{full, critical} {
			if got, want := rejects(p, encoded), c.from != none && p >= c.from; got != want {
				t.Errorf("%v at %v: rejected is %t", c.command, p, got)
			}
		}
	}
}
