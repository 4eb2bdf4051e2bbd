package fault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// restoreCrash is F35: a namespace is saved and restored while a node loses power. Each step is repeated
// until it succeeds, and the copy must be complete as soon as it is visible.
func restoreCrash(ctx context.Context, s *Scene) error {
	n, release, err := s.one(ctx, 0.5)
	if err != nil {
		return err
	}
	defer release()
	source := fmt.Sprintf("saved-%x", s.Rand.Uint32())
	want, err := s.populate(ctx, source)
	if err != nil {
		return fmt.Errorf("filling %s: %w", source, err)
	}
	s.begin(n.Name(), false)
	copied := make(chan error, 1)
	go func() { copied <- s.copyNamespace(ctx, source, want) }()
	pause.For(ctx, time.Duration(s.Rand.Int64N(int64(4*time.Millisecond)<<s.Rand.IntN(8))))
	if err := errors.Join(losePower(n), s.powerBack(ctx, n), <-copied); err != nil {
		return err
	}
	for _, name := range []string{source, source + "-copy"} {
		_ = s.Client.DeleteNamespace(ctx, name) // only to keep the state small
	}
	return nil
}

// in repeats a call with a new client of a namespace until it succeeds.
func (s *Scene) in(ctx context.Context, namespace string, call func(context.Context, *conclave.Client) error) error {
	return repeat(ctx, func(ctx context.Context) error {
		c, err := s.Cluster.Dial(ctx, conclave.WithNamespace(namespace), conclave.WithoutPipeline())
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		return errors.Join(call(ctx, c), c.Close())
	})
}

// populate creates a namespace with keys, and returns them.
func (s *Scene) populate(ctx context.Context, name string) (keys map[string]string, err error) {
	var puts []conclave.Op
	for i := range 1 + s.Rand.IntN(100) {
		puts = append(puts, conclave.OpPut(fmt.Sprint(i), strings.Repeat(fmt.Sprint(i), s.Rand.IntN(4000))))
	}
	err = s.in(ctx, name, func(ctx context.Context, c *conclave.Client) error {
		if _, err := s.Client.CreateNamespace(ctx, name); err != nil && !errors.Is(err, conclave.ErrNamespaceExists) {
			return err
		}
		_, err := c.Txn().Then(puts...).Commit(ctx)
		if err == nil {
			keys, err = contents(c.All(ctx, "", conclave.WithPrefix()))
		}
		return err
	})
	return keys, err
}

func (s *Scene) copyNamespace(ctx context.Context, source string, want map[string]string) error {
	var file bytes.Buffer
	if err := s.in(ctx, source, func(ctx context.Context, c *conclave.Client) error {
		file.Reset()
		return c.BackupNamespace(ctx, &file, 0, nil)
	}); err != nil {
		return fmt.Errorf("saving %s: %w", source, err)
	}
	return s.in(ctx, source+"-copy", func(ctx context.Context, c *conclave.Client) error {
		_, failed := c.RestoreNamespace(ctx, bytes.NewReader(file.Bytes()), 1)
		got, err := contents(c.All(ctx, "", conclave.WithPrefix()))
		if err != nil || failed != nil && len(got) == 0 {
			return fmt.Errorf("restoring %s: %w", source, errors.Join(failed, err))
		}
		if wrong := differs(want, got); wrong != "" {
			s.complain("in the copy of %s, %s", source, wrong)
		}
		return nil
	})
}
