package workload

import (
	"context"
	"fmt"
	"iter"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	conclave "github.com/conclavehq/conclave/sdk"
)

// etcd returns an etcd client of the node, which lasts until the scenario ends.
func (s *stage) etcd() (*clientv3.Client, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: s.Endpoints(), Logger: zap.NewNop()})
	if err == nil {
		s.background(func() error { <-s.ctx.Done(); return c.Close() })
	}
	return c, err
}

// putKeys writes keys 0 to n-1 in transactions.
func (s *stage) putKeys(n int) error {
	return s.transact(n, func(i int) conclave.Op { return conclave.OpPut(key(i), valueOf(valueSize)) })
}

// transact commits n operations, loadBatch in each transaction.
func (s *stage) transact(n int, op func(i int) conclave.Op) error {
	return parallel(s.ctx, n/loadBatch, func(ctx context.Context, batch int) error {
		ops := make([]conclave.Op, loadBatch)
		for i := range ops {
			ops[i] = op(batch*loadBatch + i)
		}
		_, err := s.Txn().Then(ops...).Commit(ctx)
		return err
	})
}

// putVersions writes a number of versions, spread over the keys, and returns the revision after them.
func (s *stage) putVersions(keys, versions int) (conclave.Revision, error) {
	err := s.transact(versions, func(i int) conclave.Op { return conclave.OpPut(key(i%keys), valueOf(valueSize)) })
	if err != nil {
		return 0, err
	}
	return s.Put(s.ctx, "head", "")
}

// length consumes at most limit items of a list, and returns their number.
func length[T any](list iter.Seq2[T, error], limit int) (n int, err error) {
	for _, err := range list {
		if n++; err != nil || n == limit {
			return n, err
		}
	}
	return n, nil
}

func compactVersions(s *stage, n int) (operation, error) {
	head, err := s.putVersions(n/10, n+n/10)
	if err != nil {
		return nil, err
	}
	c, err := s.etcd()
	return func() error {
		_, err := c.Compact(s.ctx, int64(head), clientv3.WithCompactPhysical())
		return err
	}, err
}

func deletePrefix(s *stage, n int) (operation, error) {
	return func() error {
		deleted, err := s.Delete(s.ctx, "0", conclave.WithPrefix())
		return expect("deleted keys", int(deleted.Count), n, err)
	}, s.putKeys(n)
}

func listAll(s *stage, n int) (operation, error) {
	return func() error {
		got, err := length(s.All(s.ctx, "0", conclave.WithPrefix()), -1)
		return expect("keys", got, n, err)
	}, s.putKeys(n)
}

// listPages lists as Kubernetes does.
func listPages(s *stage, n int) (operation, error) {
	c, err := s.etcd()
	if err != nil {
		return nil, err
	}
	return func() error {
		for from, revision, got := "0", int64(0), 0; ; {
			page, err := c.Get(s.ctx, from, clientv3.WithRange("1"), clientv3.WithLimit(500), clientv3.WithRev(revision))
			if err != nil {
				return err
			}
			if got += len(page.Kvs); !page.More {
				return expect("keys", got, n, nil)
			}
			from, revision = string(page.Kvs[len(page.Kvs)-1].Key)+"\x00", page.Header.Revision
		}
	}, s.putKeys(n)
}

func countKeys(s *stage, n int) (operation, error) {
	return func() error {
		result, err := s.Range(s.ctx, "0", conclave.WithPrefix(), conclave.CountOnly())
		if err != nil {
			return err
		}
		return expect("keys", int(result.Count), n, nil)
	}, s.putKeys(n)
}

func firstPage(s *stage, n int) (operation, error) {
	return func() error {
			got, err := length(s.All(s.ctx, "0", conclave.WithPrefix()), 1)
			return expect("keys", got, 1, err)
		}, parallel(s.ctx, n, func(ctx context.Context, i int) error {
			_, err := s.Put(ctx, key(i), valueOf(256<<10))
			return err
		})
}

func listPast(s *stage, n int) (operation, error) {
	const keys = 1000
	head, err := s.putVersions(keys, n)
	if err != nil {
		return nil, err
	}
	return func() error {
		got, err := length(s.All(s.ctx, "0", conclave.WithPrefix(), conclave.AtRevision(head)), -1)
		return expect("keys", got, keys, err)
	}, s.putKeys(loadBatch)
}

// lockAfterDeletes makes the requests of etcd's mutex, under a prefix that had n keys.
func lockAfterDeletes(s *stage, n int) (operation, error) {
	if err := s.putKeys(n); err != nil {
		return nil, err
	}
	if err := s.transact(n, func(i int) conclave.Op { return conclave.OpDelete(key(i)) }); err != nil {
		return nil, err
	}
	c, err := s.etcd()
	return func() error {
		n++
		mine := key(n)
		locked, err := c.Txn(s.ctx).If(clientv3.Compare(clientv3.CreateRevision(mine), "=", 0)).
			Then(clientv3.OpPut(mine, ""), clientv3.OpGet("0", clientv3.WithFirstCreate()...)).Commit()
		if err != nil {
			return err
		}
		if owner := locked.Responses[1].GetResponseRange().Kvs; len(owner) != 1 || string(owner[0].Key) != mine {
			return fmt.Errorf("the owner is %v, want %s", owner, mine)
		}
		_, err = c.Delete(s.ctx, mine)
		return err
	}, err
}
