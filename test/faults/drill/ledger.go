package drill

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/script"
)

// ledger has the acknowledged keys of a namespace, with their revisions.
type ledger map[string]conclave.Revision

// write adds some keys.
func (s *site) write(c *conclave.Client, l ledger) ledger {
	for range 1 + s.rand.IntN(10) {
		key := fmt.Sprint("ledger/", len(l))
		l[key] = must(c.Put(s.ctx, key, key))
	}
	return l
}

// writing runs steps beside a writer, whose acknowledged keys it adds.
func (s *site) writing(c *conclave.Client, l ledger, steps func()) {
	running, stop := context.WithCancel(s.ctx)
	written := make(chan error, 1)
	go func() {
		var err error
		for err == nil && pause.For(running, 100*time.Millisecond) {
			key := fmt.Sprint("ledger/", len(l))
			l[key], err = c.Put(s.ctx, key, key)
		}
		written <- err
	}()
	err := script.Run(steps)
	stop()
	s.OK(errors.Join(err, <-written))
}

// verify requires exactly the keys of a ledger.
func (s *site) verify(guarantee string, c *conclave.Client, want ledger) {
	got := must(c.Range(s.ctx, "ledger/", conclave.WithPrefix())).KVs
	s.Equal(guarantee, "the number of keys", len(got), len(want))
	for _, kv := range got {
		s.Equal(guarantee, "the value and revision of a key", []any{kv, kv.Modified}, []any{kv.Key, want[kv.Key]})
	}
}

// issued has a number of each sequence that must never repeat.
type issued struct {
	token conclave.Token
	job   conclave.JobID
	id    int64
}

func (s *site) issue(c *conclave.Client) (i issued) {
	s.OK(c.WithSession(s.ctx, func(ctx context.Context, session *conclave.Session) error {
		i.token = must(session.Mutex("issued").Lock(ctx)).Token()
		return nil
	}, conclave.WithTTL(time.Minute)))
	i.job, i.id = must(c.Queue("issued").Enqueue(s.ctx, nil)), must(c.Counter("issued").Take(s.ctx, 1)).First
	return i
}

// requireAbove checks the numbers after a recovery against some that the recovered data lacks.
func (s *site) requireAbove(c *conclave.Client, lost issued) {
	now := s.issue(c)
	s.Require("R2", now.token > lost.token && now.token < 1<<53 && now.job > lost.job, "%+v was issued after %+v", now, lost)
	s.Require("C4", now.id > lost.id, "the ID %d was issued after %d", now.id, lost.id)
}

// hold locks the mutex "held" in a new session.
func (s *site) hold(c *conclave.Client, ttl time.Duration) *conclave.Hold {
	return must(must(c.NewSession(s.ctx, conclave.WithTTL(ttl))).Mutex("held").Lock(s.ctx))
}

func (s *site) tryGuard(c *conclave.Client, h *conclave.Hold) error {
	return errOf(c.Txn().If(h.Guard()).Then(conclave.OpPut("guarded", "")).Commit(s.ctx))
}

// backup repeats a backup until it is complete.
func (s *site) backup(c *conclave.Client, opts conclave.BackupOptions) (file []byte) {
	opts.Stall = 10 * time.Second
	s.OK(s.retry(func() error {
		return c.ReadBackup(s.ctx, opts, func(in io.Reader) (err error) {
			file, err = io.ReadAll(in)
			return err
		})
	}))
	return file
}

// defaultBump is that of `conclave snapshot restore`.
const defaultBump = 1_000_000_000

func (s *site) restoreNamespace(name string, file []byte) error {
	return errOf(s.dial(conclave.WithNamespace(name)).RestoreNamespace(s.ctx, bytes.NewReader(file), defaultBump))
}
