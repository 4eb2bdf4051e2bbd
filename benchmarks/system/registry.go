package system

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// InstancesCommand is the first argument with which this program holds instances. The name of
	// a system and its endpoint follow.
	InstancesCommand = "hold-instances"

	service = "web"
)

// Registry is a client that registers and watches the instances of one service.
type Registry interface {
	// Register adds an instance with its own session, which lasts as long as the process.
	Register(ctx context.Context, id string, ttl time.Duration) error
	// WatchInstances reports the number of instances after each change, until more returns false.
	WatchInstances(ctx context.Context, more func(count int) bool) error
}

// StartInstances runs this program with InstancesCommand. kill sends it SIGKILL and waits for its end.
func (c *Cluster) StartInstances() (kill func() error, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	n := c.nodes[0]
	p, err := start("instances", filepath.Join(filepath.Dir(n.Dir), "instances.log"), self, InstancesCommand, c.System(), n.ClientURL)
	if err != nil {
		return nil, err
	}
	return func() error {
		if err := p.cmd.Process.Kill(); err != nil {
			return fmt.Errorf("killing the instances: %w: %s", err, p.lastWords())
		}
		<-p.ended
		return nil
	}, nil
}

func (s conclaveClient) Register(ctx context.Context, id string, ttl time.Duration) error {
	session, err := s.c.NewSession(ctx, conclave.WithTTL(ttl))
	if err != nil {
		return err
	}
	_, err = session.Register(ctx, conclave.Instance{Service: service, ID: id, Address: "10.0.0.1:80"})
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

func (z zooKeeperClient) Register(_ context.Context, id string, ttl time.Duration) error {
	conn, err := z.connect(ttl)
	if err != nil {
		return err
	}
	_, err = conn.Create("/"+service+"/"+id, []byte("10.0.0.1:80"), zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
	return err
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
