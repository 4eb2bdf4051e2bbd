package system

import (
	"context"
	"path/filepath"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	conclave "github.com/conclavehq/conclave/sdk"
)

const instanceAddress = "10.0.0.1:80"

// Services is a Client whose instances belong to named services. In etcd, an instance is a leased key.
type Services interface {
	// Serve holds a lock and an instance with a TTL of 10 s until the client is closed. held reports whether it still has both.
	Serve(ctx context.Context, service, id string) (held func() bool, err error)
	// Register adds an instance with a session of its own, which it returns.
	Register(ctx context.Context, service, id string, ttl time.Duration) (Session, error)
	// Follow reports how many instances the first list and each later update have added, until ctx ends.
	Follow(ctx context.Context, service string, added func(int)) error
}

func (s conclaveClient) Serve(ctx context.Context, service, id string) (func() bool, error) {
	hold, err := s.c.Mutex(id).Lock(ctx)
	if err != nil {
		return nil, err
	}
	instance, err := s.c.Register(ctx, service, instanceAddress, conclave.WithInstanceID(id))
	return func() bool { return hold.Context().Err() == nil && instance.Context().Err() == nil }, err
}

func (s conclaveClient) Register(ctx context.Context, service, id string, ttl time.Duration) (Session, error) {
	session, err := s.c.NewSession(ctx, conclave.WithTTL(ttl))
	if err == nil {
		_, err = session.Register(ctx, conclave.Instance{Service: service, ID: id, Address: instanceAddress})
	}
	return conclaveSession{session}, err
}

func (s conclaveClient) Follow(ctx context.Context, service string, added func(int)) error {
	for update, err := range s.c.WatchInstanceChanges(ctx, service) {
		if err != nil {
			return err
		}
		n := 0
		for _, change := range update.Changes {
			if !change.Removed {
				n++
			}
		}
		added(n)
	}
	return ctx.Err()
}

func (e etcdClient) Serve(ctx context.Context, service, id string) (func() bool, error) {
	session, err := e.Register(ctx, service, id, 10*time.Second)
	if err == nil {
		_, err = session.Lock(ctx, id)
	}
	return func() bool { return CountLost([]Session{session}) == 0 }, err
}

func (e etcdClient) Register(ctx context.Context, service, id string, ttl time.Duration) (Session, error) {
	session, err := e.Session(ctx, ttl)
	if err == nil {
		_, err = e.c.Put(ctx, service+"/"+id, instanceAddress, clientv3.WithLease(session.(etcdSession).s.Lease()))
	}
	return session, err
}

func (e etcdClient) Follow(ctx context.Context, service string, added func(int)) error {
	list, err := e.c.Get(ctx, service+"/", clientv3.WithPrefix())
	if err != nil {
		return err
	}
	added(len(list.Kvs))
	for update := range e.c.Watch(ctx, service+"/", clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1)) {
		if err := update.Err(); err != nil {
			return err
		}
		n := 0
		for _, event := range update.Events {
			if event.IsCreate() {
				n++
			}
		}
		added(n)
	}
	return ctx.Err()
}

// LockCommand returns the command line that holds a lock while another command runs.
func (c *Cluster) LockCommand(name, command string) []string {
	program := c.program
	if c.IsEtcd() {
		program = filepath.Join(filepath.Dir(program), "etcdctl")
	}
	return []string{program, "lock", "--endpoints=" + c.Endpoints()[0], name, "--", command}
}
