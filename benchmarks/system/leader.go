package system

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Leader returns the index of the node that leads. It asks through etcd's API, which both systems have.
func (c *Cluster) Leader(ctx context.Context) (int, error) {
	var access access
	endpoints := c.Endpoints()
	if p, ok := c.system.(Production); ok {
		var err error
		if access, err = p.access("root"); err != nil {
			return 0, err
		}
		endpoints = withHTTPS(endpoints)
	}
	for i, endpoint := range endpoints {
		status, err := statusOf(ctx, endpoint, access)
		if err != nil {
			return 0, fmt.Errorf("status of %s: %w", c.nodes[i].Name, err)
		}
		if status.Leader == status.Header.MemberId {
			return i, nil
		}
	}
	return 0, errors.New("no node leads")
}

func statusOf(ctx context.Context, endpoint string, access access) (*clientv3.StatusResponse, error) {
	client, err := access.dialEtcd([]string{endpoint})
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.c.Status(ctx, endpoint)
}

// DialNode makes a client that knows only one node.
func (c *Cluster) DialNode(ctx context.Context, node int) (Client, error) {
	return c.system.Dial(ctx, []string{c.nodes[node].ClientURL})
}

// Kill sends SIGKILL to a node and returns at once. Call Revive before anything else.
func (c *Cluster) Kill(node int) error { return c.running[node].Signal(syscall.SIGKILL) }

// Terminate is Kill with SIGTERM.
func (c *Cluster) Terminate(node int) error {
	return c.running[node].Signal(syscall.SIGTERM)
}

// Revive starts a node again after Kill, and returns when it serves.
func (c *Cluster) Revive(ctx context.Context, node int) error {
	<-c.running[node].Ended()
	p, err := c.startNode(c.nodes[node])
	if err != nil {
		return err
	}
	c.running[node] = p
	ctx, cancel := context.WithTimeout(ctx, readyWithin)
	defer cancel()
	return c.awaitReady(ctx, p, c.nodes[node])
}

// Retries reports whether a client repeats a write by itself until a new leader accepts it.
func Retries(c Client) bool {
	_, sdk := c.(conclaveClient)
	return sdk
}
