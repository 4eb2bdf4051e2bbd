package system

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Objects is a Client with the requests of the Kubernetes API server. etcd's client has them.
type Objects interface {
	// Store writes a key if it was last written at a revision, or does not exist if that is 0.
	Store(ctx context.Context, key, value string, revision int64) (next int64, err error)
	// List reads the keys with a prefix at one revision, in pages. It returns their number and
	// the size of their values.
	List(ctx context.Context, prefix string, page int64) (keys, bytes int, err error)
	// ListKeys reads the keys with a prefix without their values, and returns their number.
	ListKeys(ctx context.Context, prefix string) (int, error)
	// CountKeys returns the number of keys with a prefix.
	CountKeys(ctx context.Context, prefix string) (int, error)
	// WatchUpdates watches a prefix from a revision until it has seen n changes, each with the previous version.
	WatchUpdates(ctx context.Context, prefix string, from int64, n int) error
}

// Store implements Objects.
func (e etcdClient) Store(ctx context.Context, key, value string, revision int64) (int64, error) {
	txn := e.c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).Then(clientv3.OpPut(key, value))
	if revision != 0 {
		txn = txn.Else(clientv3.OpGet(key))
	}
	response, err := txn.Commit()
	if err != nil {
		return 0, err
	}
	if !response.Succeeded {
		return 0, ErrConflict
	}
	return response.Header.Revision, nil
}

// List implements Objects.
func (e etcdClient) List(ctx context.Context, prefix string, page int64) (keys, bytes int, err error) {
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	for from, revision := prefix, int64(0); ; {
		response, err := e.c.Get(ctx, from, end, clientv3.WithLimit(page), clientv3.WithRev(revision))
		if err != nil {
			return 0, 0, err
		}
		for _, kv := range response.Kvs {
			keys, bytes = keys+1, bytes+len(kv.Value)
		}
		if !response.More {
			return keys, bytes, nil
		}
		if revision == 0 {
			revision = response.Header.Revision
		}
		from = string(response.Kvs[len(response.Kvs)-1].Key) + "\x00"
	}
}

// ListKeys implements Objects.
func (e etcdClient) ListKeys(ctx context.Context, prefix string) (int, error) {
	response, err := e.c.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return 0, err
	}
	return len(response.Kvs), nil
}

// CountKeys implements Objects.
func (e etcdClient) CountKeys(ctx context.Context, prefix string) (int, error) {
	response, err := e.c.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return int(response.Count), nil
}

// WatchUpdates implements Objects.
func (e etcdClient) WatchUpdates(ctx context.Context, prefix string, from int64, n int) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for response := range e.c.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(from), clientv3.WithPrevKV()) {
		if err := response.Err(); err != nil {
			return err
		}
		for _, event := range response.Events {
			if event.PrevKv == nil {
				return fmt.Errorf("the update of %s lacks the previous version", event.Kv.Key)
			}
		}
		if n -= len(response.Events); n <= 0 {
			return nil
		}
	}
	return fmt.Errorf("the watch has ended before its last %d events", n)
}
