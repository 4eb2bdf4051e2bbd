package servertest

import (
	"context"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Promise R15.
func TestOnlyARevocationOfASessionIsALoss(t *testing.T) {
	for _, revoked := range []bool{false, true} {
		c, ctx := alone(t), t.Context()
		s := open(t, c)
		testkit.Value(s.Mutex("a").Lock(ctx))(t)
		testkit.Value(s.Election("a").Campaign(ctx, ""))(t)
		testkit.Value(s.Register(ctx, conclave.Instance{Service: "a", ID: "1", Address: "127.0.0.1:1"}))(t)
		_ = s.Partitions("a", 2).Do(ctx, func(ctx context.Context, _ conclave.Partitions) error {
			if revoked {
				testkit.Value(c.RevokeLease(context.WithoutCancel(ctx), s.ID(), "it hangs"))(t)
			}
			return nil
		})
		testkit.Must(t, s.Close(ctx))

		var kinds []string
		for _, r := range testkit.Value(c.History(ctx, conclave.HistoryQuery{Name: "a"}))(t).Records {
			if kinds = append(kinds, r.Resource.Kind); r.Type != "ended" || r.Lost != revoked || (r.Reason != "") != revoked {
				t.Errorf("revoked is %v, and a record is %+v", revoked, r)
			}
		}
		if slices.Sort(kinds); !slices.Equal(kinds, []string{"election", "mutex", "partition", "service"}) {
			t.Errorf("revoked is %v, and the records are of %v", revoked, kinds)
		}
	}
}
