package capacity

import (
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Guarantees N1 and N3.
func TestOnlyNodesThatCountLimitABulkWrite(t *testing.T) {
	need := Need{Disk: 1, Memory: func(string) (int64, string) { return 0, "" }}
	for name, c := range map[string]struct {
		node conclave.MemberView
		fits bool
	}{
		"voter":   {},
		"aside":   {conclave.MemberView{Condition: "low_disk"}, true},
		"learner": {conclave.MemberView{Member: conclave.Member{IsLearner: true}}, true},
	} {
		c.node.AvailableDisk = new(int64)
		if err := (Namespace{nodes: []conclave.MemberView{c.node}}).Fit(need); (err == nil) != c.fits {
			t.Errorf("%s: %v", name, err)
		}
	}
}
