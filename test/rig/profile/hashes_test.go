package profile

import (
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
)

func TestOnlyASkippedIndexIsComparedAgain(t *testing.T) {
	a, b := conclave.ReplicaHash{Hash: "a"}, conclave.ReplicaHash{Hash: "b"}
	skipped := conclave.ReplicaHash{Problem: "unavailable: this replica has no hash for that index"}
	down := conclave.ReplicaHash{Problem: "unavailable"}
	for _, test := range []struct {
		replicas []conclave.ReplicaHash
		want     bool
	}{
		{[]conclave.ReplicaHash{a, a, skipped}, true},
		{[]conclave.ReplicaHash{a, skipped, b}, false},
		{[]conclave.ReplicaHash{skipped, a, down}, false},
		{[]conclave.ReplicaHash{a, a, b}, false},
	} {
		if got := onlySkipped(conclave.ShardHashes{Replicas: test.replicas}); got != test.want {
			t.Errorf("%+v: got %v", test.replicas, got)
		}
	}
}
