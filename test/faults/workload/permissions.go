package workload

import (
	"context"
	"sync"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

// permissions: a user reads a key at every node, loses the permission, and must never see the value that
// is written afterward. Each round has a new key, so a late grant cannot affect another one.
func permissions(l *Load) finish {
	l.spawn(history.Permissions, mix{clients: 2, rate: 40}, func(c *client) { c.count(c.revokeAndWrite()) })
	return nil
}

func (c *client) revokeAndWrite() error {
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithTimeout(c.load.life, 5*time.Second)
	defer cancel()
	key := "secrets/" + c.load.value()
	read := conclave.Permission{Thing: "key", Name: key, Rights: []string{"read"}}
	if err := c.sdk.GrantPermission(ctx, secretReader.Name, read); err != nil {
		return err
	}
	var reads []func()
	for node, endpoint := range c.load.cfg.Endpoints {
		where := c.routeAs(secretReader)
		where.node = node
		reader, err := c.load.pool.sdkClient(where)
		if err != nil {
			return err
		}
		leaked := func(by string) {
			c.complain("%s at %s returned %q, which was written after the permission was revoked", by, endpoint, key)
		}
		readers.Go(func() {
			for event, err := range reader.Watch(ctx, key) {
				if err == nil && event.KV.Key == key {
					leaked("a watch")
				}
			}
		})
		reads = append(reads, func() {
			if _, err := reader.Get(ctx, key, conclave.Serializable(0)); err == nil {
				leaked("a read")
			}
		})
	}
	c.rest(c.between(0, time.Second))
	if err := c.sdk.RevokePermission(ctx, secretReader.Name, read); err != nil {
		return err
	}
	r := c.begin(history.Txn)
	r.Then = []history.Op{put(key, c.load.value())}
	err := c.ask(ctx, &r)
	c.changed(&r, err)
	for _, read := range reads {
		readers.Go(read)
	}
	time.AfterFunc(time.Second, cancel)
	readers.Wait()
	return err
}
