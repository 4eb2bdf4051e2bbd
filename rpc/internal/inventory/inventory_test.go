package inventory

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/auth"
)

// halfDown has two namespaces in shard 4, which does not respond.
type halfDown struct{}

func (halfDown) Query(ctx context.Context, shard uint64, _ api.ReadOptions, _ *queryv1.Query) (*queryv1.Answer, error) {
	if shard == 4 {
		<-ctx.Done()
		return nil, api.ErrUnavailable
	}
	return &queryv1.Answer{Body: &queryv1.Answer_ListNamespaces{ListNamespaces: &queryv1.ListNamespacesResult{Namespaces: []*logv1.Namespace{
		{Id: 2, Name: "a", ShardId: 4, State: logv1.Namespace_STATE_ACTIVE},
		{Id: 3, Name: "b", ShardId: 4, State: logv1.Namespace_STATE_ACTIVE},
	}}}}, nil
}

func TestUnavailableShardDoesNotFailOtherSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		where, began := api.Namespace{ID: 1, Shard: 2}, time.Now()
		omitted, err := Omitted(t.Context(), halfDown{}, where, Etcd, auth.Export{Tenant: true})
		if err != nil || len(omitted) > 0 || time.Since(began) > 0 {
			t.Errorf("for a tenant: %q, %v after %v", omitted, err, time.Since(began))
		}
		omitted, err = Omitted(t.Context(), halfDown{}, where, Etcd, auth.Export{Administrator: true})
		if err != nil || !slices.Equal(omitted, []string{"other namespaces (a, b)"}) || time.Since(began) > otherTimeout {
			t.Errorf("for an administrator: %q, %v after %v", omitted, err, time.Since(began))
		}
	})
}
