package system

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Bulk is a Client with operations on many keys. etcd's and Conclave's have them.
type Bulk interface {
	// Compact discards the history before a revision.
	Compact(ctx context.Context, revision int64) error
	// DeletePrefix deletes the keys with a prefix, and returns their number.
	DeletePrefix(ctx context.Context, prefix string) (int64, error)
}

// Compact implements Bulk.
func (e etcdClient) Compact(ctx context.Context, revision int64) error {
	_, err := e.c.Compact(ctx, revision, clientv3.WithCompactPhysical())
	return err
}

// DeletePrefix implements Bulk.
func (e etcdClient) DeletePrefix(ctx context.Context, prefix string) (int64, error) {
	response, err := e.c.Delete(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return 0, err
	}
	return response.Deleted, nil
}

// Compact implements Bulk.
func (c conclaveClient) Compact(ctx context.Context, revision int64) error {
	return c.c.Compact(ctx, conclave.Revision(revision))
}

// DeletePrefix implements Bulk.
func (c conclaveClient) DeletePrefix(ctx context.Context, prefix string) (int64, error) {
	result, err := c.c.Delete(ctx, prefix, conclave.WithPrefix())
	return result.Count, err
}
