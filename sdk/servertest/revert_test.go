package servertest

import (
	"fmt"
	"sync"
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
)

// A revert that is interrupted and repeated restores every key once, and overwrites no concurrent write.
func TestRevertBesideAWriter(t *testing.T) {
	ctx, c := t.Context(), dial(t)
	const count = 1200
	key := func(i int) string { return fmt.Sprintf("revert/%04d", i) }
	for i := 0; i < count; i += 100 {
		txn := c.Txn()
		for j := range 100 {
			txn.Then(conclave.OpPut(key(i+j), "old"))
		}
		if _, err := txn.Commit(ctx); err != nil {
			t.Fatal(err)
		}
	}
	deleted, err := c.Delete(ctx, "revert/", conclave.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for i := 0; i < count; i += 10 {
			if _, err := c.Put(ctx, key(i), "new"); err != nil {
				t.Error(err)
			}
		}
	})
	for _, interrupt := range []bool{true, false} {
		for _, err := range c.Revert(ctx, "revert/", conclave.RevertOptions{To: deleted.Revision - 1}) {
			if err != nil {
				t.Fatal(err)
			}
			if interrupt {
				break
			}
		}
	}
	writer.Wait()
	all, err := c.Range(ctx, "revert/", conclave.WithPrefix())
	if err != nil || len(all.KVs) != count {
		t.Fatal(all, err)
	}
	for i, kv := range all.KVs {
		if written := i%10 == 0; written && string(kv.Value) != "new" || !written && (string(kv.Value) != "old" || kv.Version != 1) {
			t.Errorf("%s is %q at version %d", kv.Key, kv.Value, kv.Version)
		}
	}
}
