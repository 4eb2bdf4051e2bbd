package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// undoCrash is F37: the deletion of all keys of a protected namespace is reverted while a node loses
// power. The keys must return, except one that a client writes meanwhile, and the namespace must stay.
func undoCrash(ctx context.Context, s *Scene) error {
	n, release, err := s.one(ctx, 0.5)
	if err != nil {
		return err
	}
	defer release()
	u := undo{Scene: s, namespace: fmt.Sprintf("undone-%x", s.Rand.Uint32()), want: make(map[string]string)}
	if err := u.makeMistake(ctx); err != nil {
		return fmt.Errorf("preparing %s: %w", u.namespace, err)
	}
	s.begin(n.Name(), false)
	delay := func() time.Duration { return time.Duration(s.Rand.Int64N(int64(4*time.Millisecond) << s.Rand.IntN(7))) }
	key, writeAfter := fmt.Sprint(s.Rand.IntN(len(u.want))), delay()
	reverted, written := make(chan error, 1), make(chan error, 1)
	go func() { reverted <- u.revert(ctx) }()
	go func() {
		pause.For(ctx, writeAfter)
		written <- s.in(ctx, u.namespace, func(ctx context.Context, c *conclave.Client) error {
			_, err := c.Put(ctx, key, "newer")
			return err
		})
	}()
	pause.For(ctx, delay())
	if err := errors.Join(losePower(n), s.powerBack(ctx, n), <-reverted, <-written); err != nil {
		return fmt.Errorf("reverting %s: %w", u.namespace, err)
	}
	u.want[key] = "newer"
	return u.verify(ctx)
}

// undo is one injection of F37.
type undo struct {
	*Scene
	namespace string
	want      map[string]string
	before    conclave.Revision
	// compacted is set if auto-compaction has removed the history before the revert was complete.
	compacted bool
}

// makeMistake fills a protected namespace with keys for up to three steps of a revert, and deletes them.
func (u *undo) makeMistake(ctx context.Context) error {
	const perTxn = 100
	txns := 1 + u.Rand.IntN(12)
	return u.in(ctx, u.namespace, func(ctx context.Context, c *conclave.Client) error {
		if _, err := u.Client.CreateNamespace(ctx, u.namespace); err != nil && !errors.Is(err, conclave.ErrNamespaceExists) {
			return err
		}
		for i := range txns {
			txn := c.Txn()
			for j := i * perTxn; j < (i+1)*perTxn; j++ {
				key, value := fmt.Sprint(j), fmt.Sprint("value ", j)
				u.want[key] = value
				txn.Then(conclave.OpPut(key, value))
			}
			result, err := txn.Commit(ctx)
			if err != nil {
				return err
			}
			u.before = result.Revision
		}
		if _, err := u.Client.ProtectNamespace(ctx, u.namespace, true); err != nil {
			return err
		}
		_, err := c.Txn().Then(conclave.OpDelete("", conclave.WithPrefix())).Commit(ctx)
		return err
	})
}

func (u *undo) revert(ctx context.Context) error {
	return u.in(ctx, u.namespace, func(ctx context.Context, c *conclave.Client) error {
		for _, err := range c.Revert(ctx, "", conclave.RevertOptions{To: u.before}) {
			if u.compacted = errors.Is(err, conclave.ErrCompacted); err != nil && !u.compacted {
				return err
			}
		}
		return nil
	})
}

// verify checks the keys and the protection, and deletes the namespace.
func (u *undo) verify(ctx context.Context) error {
	err := u.in(ctx, u.namespace, func(ctx context.Context, c *conclave.Client) error {
		got := make(map[string]string)
		for kv, err := range c.All(ctx, "", conclave.WithPrefix()) {
			if err != nil {
				return err
			}
			got[kv.Key] = kv.String()
		}
		if wrong := differs(u.want, got); wrong != "" && !u.compacted {
			u.complain("after the revert of %s, %s", u.namespace, wrong)
		}
		if err := u.Client.DeleteNamespace(ctx, u.namespace); err == nil {
			u.complain("the protected namespace %s was deleted", u.namespace)
		} else if !errors.Is(err, conclave.ErrWrongState) {
			return err
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("checking %s: %w", u.namespace, err)
	}
	_, _ = u.Client.ProtectNamespace(ctx, u.namespace, false) // only to keep the state small
	_ = u.Client.DeleteNamespace(ctx, u.namespace)
	return nil
}
