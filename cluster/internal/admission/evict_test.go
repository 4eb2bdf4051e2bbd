package admission

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// Guarantee Q23.
func TestJobsReplaceDoneOnes(t *testing.T) {
	large := strings.Repeat("v", smallPuts)
	for name, c := range map[string]struct {
		done    bool
		nodes   nodes
		command string
		want    string // the fields of the first job, or the rejection
	}{
		"below a limit":     {true, nodes{}, `enqueue{queue:"y"}`, "0 false"},
		"near a limit":      {true, nodes{near: true}, `enqueue{queue:"y"}`, "1000 false"},
		"near, none done":   {false, nodes{near: true}, `enqueue{queue:"y"}`, "0 false"},
		"at the limit":      {true, nodes{reached: diskLimit}, `enqueue{queue:"y"}`, "1000 true"},
		"a relay's batch":   {true, nodes{reached: diskLimit}, `txn{success{enqueue{}} success{enqueue{}} success{put{value:"1,2"}}}`, "500 true"},
		"with a large put":  {true, nodes{reached: diskLimit}, `txn{success{enqueue{}} success{put{value:"` + large + `"}}}`, "rejected"},
		"none done":         {false, nodes{reached: diskLimit}, `enqueue{queue:"y"}`, "rejected"},
		"in the reserve":    {true, nodes{reached: diskLimit, reserveUsed: true}, `enqueue{queue:"y"}`, "rejected"},
		"also short of RAM": {true, nodes{reached: diskLimit | memoryLimit}, `enqueue{queue:"y"}`, "rejected"},
		"not a job":         {true, nodes{reached: diskLimit}, `put{key:"k"}`, "rejected"},
	} {
		s := newApplying(t)
		if c.done {
			s.must(0, withClaim+"ack_job"+theClaim)
		}
		checked := candidate{encoded: encode(t, "namespace_id:1 "+c.command)}
		got := "rejected"
		if err := (&batch{gate: s.Gate, to: s, nodes: c.nodes}).check(&checked); !errors.Is(err, api.ErrNoSpace) {
			jobs, _ := enqueues((&candidate{encoded: checked.encoded}).decode())
			got = fmt.Sprint(jobs[0].GetEvict(), jobs[0].GetAtLimit())
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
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
		nil: true, // a node of 0.5.0 does not report it
	} {
		if got := (&batch{nodes: nodes{most: most}}).classifyWrites(command); (got&memoryLimit != 0) != rejected || got&criticalMemory == 0 {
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
