package conclave

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// Update performs an atomic read-modify-write of a key. It reads the value, calls change, and writes
// the result with a compare-and-swap, which it retries after a conflict. change may therefore run
// several times, and must have no side effects. A missing key has the value "". The key keeps its
// lease. Update returns the written value, or the error of change.
func (c *Client) Update(ctx context.Context, key string, change func(old string) (string, error)) (string, error) {
	var written string
	_, err := c.UpdateAll(ctx, []string{key}, func(values map[string]string) (err error) {
		written, err = change(values[key])
		values[key] = written
		return err
	})
	return written, err
}

// UpdateAll is Update for up to 64 keys in one commit. change receives a map of the given keys that
// exist, and sets, adds or deletes entries to describe their new state.
func (c *Client) UpdateAll(ctx context.Context, keys []string, change func(values map[string]string) error) (Revision, error) {
	const most = 64 // each is compared and written
	if len(keys) == 0 || len(keys) > most {
		return 0, invalid("update %d keys: must be 1 to %d", len(keys), most)
	}
	reads := each(keys, func(key string) Op { return OpGet(key) })
	current, err := c.Txn().Then(reads...).Commit(ctx)
	for tries := 0; err == nil; tries++ {
		txn := c.Txn().Else(reads...)
		if err := txn.change(keys, current.Results, change); err != nil {
			return 0, err
		}
		var next *TxnResult
		if next, err = txn.Commit(ctx); err == nil && next.Succeeded {
			return next.Revision, nil
		}
		current = next
		// Whoever has lost several times waits a little, so that somebody wins.
		if tries > 2 && !pause.For(ctx, rand.N(time.Duration(min(tries, 20))*time.Millisecond)) {
			return 0, withOp(interrupted(ctx, nil, false), "update %q", keys[0])
		}
	}
	return 0, withOp(err, "update %q", keys[0])
}

// change adds what has to be compared and written.
func (t *Txn) change(keys []string, found []OpResult, change func(values map[string]string) error) error {
	old, values := make(map[string]KV), make(map[string]string)
	for i, key := range keys {
		for _, kv := range found[i].Range.KVs {
			old[key], values[key] = kv, string(kv.Value)
		}
		t.If(ModRevision(key).Equal(old[key].Modified))
	}
	if err := change(values); err != nil {
		return err
	}
	for _, key := range keys {
		before, existed := old[key]
		after, exists := values[key]
		delete(values, key)
		switch {
		case exists && !existed:
			t.Then(OpPut(key, after))
		case exists && after != string(before.Value):
			t.Then(OpPut(key, after, KeepLease()))
		case existed && !exists:
			t.Then(OpDelete(key))
		}
	}
	for key := range values {
		return invalid("update: %q is not one of the keys that were read", key)
	}
	return nil
}
