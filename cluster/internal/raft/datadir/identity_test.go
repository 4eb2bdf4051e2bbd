package datadir

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// The identity file of every released version can be read, and IDs computed from it
// never change, because other nodes compute the same ones. Promise S4
func TestIdentityFormat(t *testing.T) {
	want := Identity{
		ClusterID:   ClusterID("token", []string{"a", "b", "c"}),
		Members:     []string{"a", "b", "c"},
		Token:       "token",
		Name:        "b",
		Incarnation: 0xfedcba9876543210,
		Generation:  2,
		ReplicaID:   4,
		DataShards:  []uint64{2, 4},
		Join:        true,
		Complete:    true,
	}
	golden, err := os.ReadFile("testdata/identity-v1")
	if err != nil {
		t.Fatal(err)
	}
	dir := Dir(t.TempDir())
	if err := dir.SaveIdentity(want); err != nil {
		t.Fatal(err)
	}
	written, err := os.ReadFile(dir.File(identityFile))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(golden), string(written)); diff != "" {
		t.Errorf("written (-golden +got):\n%s", diff)
	}
	got, err := dir.Identity()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(&want, got); diff != "" {
		t.Errorf("read (-want +got):\n%s", diff)
	}
}

// A node that joined without a vote has a file that programs which do not know of that refuse.
// Promise S4
func TestIdentityOfALearner(t *testing.T) {
	want := Identity{
		ClusterID: 7, Token: "token", Name: "d", Incarnation: 8, Generation: 1, ReplicaID: 4,
		DataShards: []uint64{2}, Join: true, Learner: true, Complete: true,
	}
	dir := Dir(t.TempDir())
	if err := dir.SaveIdentity(want); err != nil {
		t.Fatal(err)
	}
	written, err := os.ReadFile(dir.File(identityFile))
	if err != nil {
		t.Fatal(err)
	}
	golden, err := os.ReadFile("testdata/identity-v2")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(golden), string(written)); diff != "" {
		t.Errorf("written (-golden +got):\n%s", diff)
	}
	if got, err := dir.Identity(); err != nil || !cmp.Equal(&want, got) {
		t.Errorf("read %+v, %v", got, err)
	}
}

// These are in every log and on every disk, so they must never change. Promise S4
func TestDerivedIDs(t *testing.T) {
	for _, c := range []struct{ what, got, want string }{
		{"cluster id", api.FormatID(ClusterID("conclave", []string{"a", "b", "c"})), "be83e1bba7cb7c8d"},
		{"NodeHostID", NodeHostID(1, "a", 1), "589f4699-3b57-5acc-9188-052d7318d923"},
		{"NodeHostID of the next generation", NodeHostID(1, "a", 2), "89b43def-611d-5eaf-b20e-003a36b9a5d3"},
	} {
		if c.got != c.want {
			t.Errorf("%s is %s, want %s", c.what, c.got, c.want)
		}
	}
	if ClusterID("t", []string{"ab", "c"}) == ClusterID("t", []string{"a", "bc"}) {
		t.Error("clusters of different members have one id")
	}
}

// An unknown format is refused.
func TestIdentityOfTheFuture(t *testing.T) {
	dir := Dir(t.TempDir())
	if err := os.WriteFile(dir.File(identityFile), seal("conclave-identity", identityVersion+1, []byte("{}")), 0o600); err != nil {
		t.Fatal(err)
	}
	if id, err := dir.Identity(); err == nil {
		t.Errorf("read %+v from a file of a later format", id)
	}
}

// Promise S4: each finalization keeps out the binaries before it, and the mark of 0.7.0 does not keep out 0.7.0.
func TestFinalizedIdentity(t *testing.T) {
	dir := Dir(t.TempDir())
	for _, c := range []struct {
		id    Identity
		head  string
		opens bool
	}{
		{Identity{Final: true}, "conclave-identity 4 ", true},
		{Identity{Final: true, FinalFormat: entry.Format}, "conclave-identity 5 ", true},
		{Identity{FinalFormat: entry.Format + 1}, "conclave-identity 5 ", false},
	} {
		if err := dir.SaveIdentity(c.id); err != nil {
			t.Fatal(err)
		}
		text, _ := os.ReadFile(dir.File(identityFile))
		if _, err := dir.Identity(); (err == nil) != c.opens || !strings.HasPrefix(string(text), c.head) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
