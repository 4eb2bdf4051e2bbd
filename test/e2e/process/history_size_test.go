package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// large is in the warning of a node whose history is several times the size of its keys.
const large = "key history uses several times the space of the current keys"

// fillHistory writes one key again and again until the history is large.
func fillHistory(t *testing.T, n *node, client *conclave.Client) (last conclave.Revision) {
	t.Helper()
	value := make([]byte, 1<<20)
	random := rand.NewChaCha8([32]byte{1})
	testkit.Eventually(t, 2*patience, func(ctx context.Context) (err error) {
		_, _ = random.Read(value) // nothing that compresses
		if last, err = client.Put(ctx, "k", string(value)); err != nil {
			return err
		}
		if !strings.Contains(n.Output(), large) {
			return errors.New("the log does not tell that the history is large")
		}
		return nil
	})
	return last
}

// defragment is etcd's call.
func defragment(t *testing.T, url string) {
	t.Helper()
	if code, answer := post(t, url+"/v3/maintenance/defragment", `{}`); code != http.StatusOK {
		t.Errorf("defragment: %d: %s", code, answer)
	}
}

// A history that is several times the size of the keys is told once by the log, and by the status and
// the metrics, also with a retention. Compacting and defragmenting gives its space back, while others write.
func TestHistoryIsToldAndGivenBack(t *testing.T) {
	dir := t.TempDir()
	n := prepareCluster(t, 1).nodes[0]
	n.Dir = dir
	n.Flags = append(n.Flags, "--auto-compaction-retention", "168h")
	n.start()
	n.waitReady()
	client := dial(t, n.ClientURL)
	ctx := testkit.Within(t, 5*patience)
	last := fillHistory(t, n, client)

	status, err := client.Status(ctx, n.ClientURL)
	if err != nil || !strings.Contains(strings.Join(status.Problems, ";"), "--auto-compaction-retention") || status.HistorySizeBytes < 3*status.KeysSizeBytes {
		t.Errorf("the status is %+v, %v", status, err)
	}
	if err := client.Health(ctx, n.ClientURL); err != nil {
		t.Errorf("a large history makes the node unready: %v", err)
	}
	if got := strings.Count(n.Output(), large); got != 1 {
		t.Errorf("the log tells it %d times", got)
	}

	before := used(t, filepath.Join(dir, "sm"))
	if err := client.Compact(ctx, last); err != nil {
		t.Fatal(err)
	}
	writing, stop := context.WithCancel(ctx)
	writes, wrote := 0, make(chan error, 1)
	go func() {
		for writing.Err() == nil {
			if _, err := client.Put(ctx, "beside", "v"); err != nil {
				wrote <- err
				return
			}
			writes++
		}
		wrote <- nil
	}()
	defragment(t, n.ClientURL)
	stop()
	if err := <-wrote; err != nil || writes == 0 {
		t.Errorf("%d writes beside the defragmentation, then %v", writes, err)
	}
	testkit.Eventually(t, patience, func(context.Context) error { // the store deletes its files one after the other
		if after := used(t, filepath.Join(dir, "sm")); after > before/4 {
			return fmt.Errorf("of %d MiB, %d are left", before>>20, after>>20)
		}
		return nil
	})
	testkit.Eventually(t, patience, told(n, "disk space was reclaimed"))
	testkit.Eventually(t, patience, func(ctx context.Context) error {
		defragment(t, n.ClientURL)
		return told(n, "no disk space to reclaim")(ctx)
	})
	if kv, err := client.Get(ctx, "k"); err != nil || len(kv.Value) != 1<<20 {
		t.Errorf("the key is lost: %v", err)
	}
}

// told checks that the log of a node has a text.
func told(n *node, text string) func(context.Context) error {
	return func(context.Context) error {
		if !strings.Contains(n.Output(), text) {
			return fmt.Errorf("the log does not say %q:\n%s", text, n.Tail())
		}
		return nil
	}
}

// etcd #14685: a member that crashed while it was defragmented came back without what had been
// written meanwhile.
func TestRegressionEtcd14685KilledWhileItDefragments(t *testing.T) {
	n := prepareCluster(t, 1).nodes[0]
	n.Flags = append(n.Flags, "--auto-compaction-retention", "0")
	n.start()
	n.waitReady()
	client := dial(t, n.ClientURL)
	ctx := testkit.Within(t, 5*patience)
	if err := client.Compact(ctx, fillHistory(t, n, client)); err != nil {
		t.Fatal(err)
	}
	killed := make(chan error, 1)
	go func() {
		for { // one call ends before the kill
			res, err := http.Post(n.ClientURL+"/v3/maintenance/defragment", "application/json", strings.NewReader(`{}`))
			if err == nil {
				err = res.Body.Close()
			}
			if err != nil {
				killed <- err
				return
			}
		}
	}()
	const writes = 100
	for i := range writes {
		if _, err := client.Put(ctx, "beside/"+strconv.Itoa(i), "v"); err != nil {
			t.Fatal(err)
		}
	}
	n.Kill()
	t.Logf("the last call: %v", <-killed)
	n.start()
	n.waitReady()
	found, err := client.Range(ctx, "beside/", conclave.WithPrefix())
	if err != nil || len(found.KVs) != writes {
		t.Errorf("%d of %d writes are left: %v", len(found.KVs), writes, err)
	}
	if kv, err := client.Get(ctx, "k"); err != nil || len(kv.Value) != 1<<20 {
		t.Errorf("the key is lost: %v", err)
	}
}
