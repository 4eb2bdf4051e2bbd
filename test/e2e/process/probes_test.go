package process

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/testkit"
)

// The probes have etcd's checks, and only the linearizable read needs a quorum.
func TestProbes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	expect := func(path string, code int, text string) {
		t.Helper()
		testkit.Eventually(t, patience, func(ctx context.Context) error {
			res, err := http.DefaultClient.Do(testkit.Value(http.NewRequestWithContext(ctx, http.MethodGet, c.nodes[0].ClientURL+path, nil))(t))
			if err != nil {
				return err
			}
			defer res.Body.Close()
			if body, err := io.ReadAll(res.Body); err != nil || res.StatusCode != code || !strings.Contains(string(body), text) {
				return fmt.Errorf("%s: %s, %q, %v", path, res.Status, body, err)
			}
			return nil
		})
	}
	for _, check := range []string{"data_corruption", "serializable_read", "linearizable_read", "non_learner"} {
		expect("/readyz/"+check, http.StatusOK, "ok\n")
		expect("/readyz?verbose", http.StatusOK, "[+]"+check+" ok\n")
	}
	expect("/livez/linearizable_read", http.StatusNotFound, "")
	expect("/metrics", http.StatusOK, "etcd_server_is_learner 0")

	c.nodes[1].Kill()
	c.nodes[2].Kill()
	expect("/readyz", http.StatusServiceUnavailable, "[-]linearizable_read failed")
	expect("/readyz?exclude=linearizable_read", http.StatusOK, "ok\n")
	expect("/livez?verbose", http.StatusOK, "[+]serializable_read ok\nok\n")
}
