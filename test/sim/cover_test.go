package sim

import "testing"

func TestCoverageIsTheUnionOfRuns(t *testing.T) {
	c := Coverage{}
	for _, profile := range []string{
		"mode: set\n" + module + "sdk/a.go:1.1,2.2 2 1\n" + module + "sdk/a.go:3.1,4.2 1 0\n" + module + "cluster/internal/raft/leader/b.go:1.1,2.2 5 0\n",
		"mode: set\n" + module + "sdk/a.go:1.1,2.2 2 0\n" + module + "cluster/internal/raft/leader/b.go:1.1,2.2 5 1\n" + simulatorPackage + "/main.go:1.1,2.2 9 1\n",
	} {
		if err := c.merge(profile); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.Percent(); got["sdk"] != 66.6 || got["cluster"] != 100 || got[total] != 87.5 {
		t.Errorf("got %v, want 66.6 for sdk, 100 for cluster and 87.5 in total", got)
	}
	if c.Add(t.Context(), t.TempDir()) == nil {
		t.Error("a run without coverage data was accepted")
	}
}
