package auth

import (
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
	"github.com/conclavehq/conclave/test/rig/inprocess"
)

// The guard does not follow changes here, like one that is behind. Root may do everything in any
// namespace, so only the mapping can reject its calls.
func TestCallKeepsTheMappingThatChoseItsNamespace(t *testing.T) {
	c := inprocess.Alone(t)
	enable(t, c)
	g := NewGuard(c, Config{Log: zerolog.Nop()})
	blue, err := c.CreateNamespace(t.Context(), "blue", api.NamespaceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	before, err := c.Namespace(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	for _, next := range []uint32{blue.GetId(), 0} {
		call := with(t.Context(), &caller{cert: certificateOf("root")})
		where, mapped, err := g.EtcdNamespace(call)
		if err != nil || mapped != (next == 0) {
			t.Fatalf("the namespace before the change to %d: %v, %t, %v", next, where, mapped, err)
		}
		if !mapped {
			where = before
		}
		change := &logv1.SetEtcdNamespace{User: "root", NamespaceId: next}
		if err := c.Tables().ChangeRights(t.Context(), &logv1.Command{Body: &logv1.Command_SetEtcdNamespace{SetEtcdNamespace: change}}); err != nil {
			t.Fatal(err)
		}
		result, err := g.Propose(call, where.Shard, &logv1.Command{NamespaceId: where.ID, Body: &logv1.Command_Put{Put: &logv1.Put{Key: []byte("k")}}})
		if result.GetRefusal().GetReason() != logv1.Reason_REASON_PERMISSION_DENIED {
			t.Errorf("a write: %v, %v", result, err)
		}
		answer, err := g.Query(call, where.Shard, api.ReadOptions{}, &queryv1.Query{NamespaceId: where.ID, Body: &queryv1.Query_Range{Range: &logv1.Range{Key: []byte("k")}}})
		if answer.GetRefusal().GetReason() != logv1.Reason_REASON_PERMISSION_DENIED {
			t.Errorf("a read: %v, %v", answer, err)
		}
		_, err = g.Watch(call, where.Shard, feed.WatchRequest{Namespace: where.ID, Key: []byte("k")})
		expectRefusal(t, err, logv1.Reason_REASON_PERMISSION_DENIED)
		if _, still, _ := g.EtcdNamespace(Node(call)); still != mapped {
			t.Error("the call has changed its namespace")
		}
	}
}
