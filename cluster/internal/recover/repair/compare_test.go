package repair

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster/api"
)

func TestMajority(t *testing.T) {
	// Each letter is the hash of a voter or, after the space, of a learner. A dash is no response.
	for hashes, want := range map[string]string{
		"aaa": "a", "aab": "a", "aa-": "a", "ab-": "", "abc": "", "a--": "", "aabb": "", "aab--": "", "aaabb": "a",
		"a -": "a", "a b": "", "a bb": "", "ab- a": "", "aaa b": "a",
	} {
		var c Comparison
		voters, learners, _ := strings.Cut(hashes, " ")
		for i, hash := range voters + learners {
			h := Hash{Node: fmt.Sprint(i), Hash: string(hash)}
			if hash == '-' {
				h.Hash, h.Err = "", api.ErrUnavailable
			}
			if c.Hashes = append(c.Hashes, h); i < len(voters) {
				c.voters = append(c.voters, h.Node)
			}
		}
		if got, _ := c.majority(); got != want {
			t.Errorf("%s: the majority has %q, want %q", hashes, got, want)
		}
	}
}
