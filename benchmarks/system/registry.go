package system

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	conclave "github.com/conclavehq/conclave/sdk"
)

const service = "web"

// Registry is a client that watches the instances of one service.
type Registry interface {
	// WatchInstances reports the number of instances after each change, until more returns false.
	WatchInstances(ctx context.Context, more func(count int) bool) error
}

// registrant is a session that can add an instance to that service.
type registrant interface {
	register(ctx context.Context, id string) error
}

func (s conclaveSession) register(ctx context.Context, id string) error {
	_, err := s.s.Register(ctx, conclave.Instance{Service: service, ID: id, Address: instanceAddress})
	return err
}

func (s conclaveClient) WatchInstances(ctx context.Context, more func(int) bool) error {
	for update, err := range s.c.WatchInstances(ctx, service) {
		if err != nil || !more(len(update.Instances)) {
			return err
		}
	}
	return ctx.Err()
}

// zooKeeperClient keeps each instance in an ephemeral node, as Curator's service discovery does.
type zooKeeperClient struct {
	Client  // what it cannot do
	address string
}

// Dial returns a Registry. For the recipes, see Load.
func (Curator) Dial(_ context.Context, endpoints []string) (Client, error) {
	return zooKeeperClient{address: strings.TrimPrefix(endpoints[0], "http://")}, nil
}

// connect starts a session, and creates the service's node.
func (z zooKeeperClient) connect(ttl time.Duration) (*zk.Conn, error) {
	conn, _, err := zk.Connect([]string{z.address}, ttl, zk.WithLogger(silent{}))
	if err != nil {
		return nil, err
	}
	if _, err := conn.Create("/"+service, nil, 0, zk.WorldACL(zk.PermAll)); err != nil && !errors.Is(err, zk.ErrNodeExists) {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

type silent struct{}

func (silent) Printf(string, ...any) {}

type zooKeeperSession struct {
	Session // what it cannot do
	conn    *zk.Conn
}

func (z zooKeeperClient) Session(_ context.Context, ttl time.Duration) (Session, error) {
	conn, err := z.connect(ttl)
	return zooKeeperSession{conn: conn}, err
}

func (z zooKeeperSession) register(_ context.Context, id string) error {
	_, err := z.conn.Create("/"+service+"/"+id, []byte(instanceAddress), zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
	return err
}

func (z zooKeeperSession) Lock(_ context.Context, name string) (Release, error) {
	lock := zk.NewLock(z.conn, "/locks/"+name, zk.WorldACL(zk.PermAll))
	return func(context.Context) error { return lock.Unlock() }, lock.Lock()
}

// Lost is never closed: no workload counts ZooKeeper's losses.
func (zooKeeperSession) Lost() <-chan struct{} { return nil }

func (z zooKeeperSession) Close(context.Context) error {
	z.conn.Close()
	return nil
}

func (z zooKeeperClient) WatchInstances(ctx context.Context, more func(int) bool) error {
	conn, err := z.connect(time.Minute)
	if err != nil {
		return err
	}
	defer conn.Close()
	for {
		instances, _, changed, err := conn.ChildrenW("/" + service)
		if err != nil || !more(len(instances)) {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (zooKeeperClient) Close() error { return nil }
