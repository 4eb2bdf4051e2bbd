package soak

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// startLoads starts all clients. Names are used once, so that whatever a name leaves behind grows.
func (s *soak) startLoads() {
	s.writeKeys()
	s.watchKeys()
	s.useEtcd()
	s.contend()
	s.workJobs()
	s.comeAndGo()
}

// every repeats a step with a pause until the run ends. Any error fails the test.
func (s *soak) every(name string, interval time.Duration, step func(i int) error) {
	s.running.Go(func() {
		i, longest, at := 0, time.Duration(0), time.Time{}
		for ; pause.For(s.ctx, interval); i++ {
			began := time.Now()
			if err := step(i); err != nil && s.ctx.Err() == nil {
				s.t.Errorf("%s: %v", name, err)
				return
			}
			if took := time.Since(began); took > longest {
				longest, at = took, began
			}
		}
		s.t.Logf("%s: %d times, the longest for %s from %s", name, i, longest.Round(time.Millisecond), at.UTC().Format(time.TimeOnly))
	})
}

// putMany writes keys with values of 1 KiB that hardly compress.
func (s *soak) putMany(c *conclave.Client, n int, key func(i int) string) error {
	ops := make([]conclave.Op, n)
	for i := range ops {
		value := make([]byte, 1<<10)
		_, _ = rand.Read(value) // never fails
		ops[i] = conclave.OpPut(key(i), string(value))
	}
	_, err := c.Txn().Then(ops...).Commit(s.ctx)
	return err
}

func (s *soak) writeKeys() {
	c := s.Client(s.t, profile.ClientPort, profile.ReadKeys, profile.WriteKeys)
	s.every("overwrite 20 of 20,000 keys", 40*time.Millisecond, func(round int) error {
		return s.putMany(c, 20, func(i int) string { return fmt.Sprint("keys/", (round*20+i)*7919%20_000) })
	})
	s.every("list the keys", 5*time.Second, func(int) error {
		for _, err := range c.All(s.ctx, "keys/", conclave.WithPrefix()) {
			if err != nil {
				return err
			}
		}
		return nil
	})
	s.every("write and delete 10,000 keys", 15*time.Second, func(round int) error {
		prefix := fmt.Sprint("bulk/", round, "/")
		for batch := range 100 {
			if err := s.putMany(c, 100, func(i int) string { return fmt.Sprint(prefix, batch, "/", i) }); err != nil {
				return err
			}
		}
		_, err := c.Delete(s.ctx, prefix, conclave.WithPrefix())
		return err
	})
}

// watchKeys has a watcher that keeps up, one that reads a fiftieth of the events until its history is
// compacted, and one that never reads a second event.
func (s *soak) watchKeys() {
	for name, delay := range map[string]time.Duration{"watch": 0, "watch slowly": 100 * time.Millisecond, "stop watching": 24 * time.Hour} {
		c := s.Client(s.t, profile.EtcdPort, profile.ReadKeys)
		s.every(name, time.Second, func(int) error {
			var seen conclave.Revision
			for event, err := range c.Watch(s.ctx, "keys/", conclave.WithPrefix()) {
				switch {
				case delay > 0 && errors.Is(err, conclave.ErrCompacted):
					return nil
				case err != nil:
					return err
				case event.KV.Modified < seen:
					return fmt.Errorf("revision %d follows %d", event.KV.Modified, seen)
				}
				if seen = event.KV.Modified; delay > 0 {
					pause.For(s.ctx, delay)
				}
			}
			return nil
		})
	}
}

// useEtcd puts keys whose leases expire. etcd's client does not retry writes, so it avoids the node
// that stops.
func (s *soak) useEtcd() {
	user, err := s.User(s.ctx, profile.ReadKeys, profile.WriteKeys)
	if err != nil {
		s.t.Fatal(err)
	}
	config, err := s.UserTLS(user)
	if err != nil {
		s.t.Fatal(err)
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: s.Endpoints(profile.EtcdPort)[:profile.Nodes-1], TLS: config, Logger: zap.NewNop()})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = c.Close() })
	s.every("etcd: grant, put and get", 100*time.Millisecond, func(i int) error {
		lease, err := c.Grant(s.ctx, 10)
		if err != nil {
			return err
		}
		key := fmt.Sprint("etcd/", i)
		if _, err := c.Put(s.ctx, key, strings.Repeat("v", 3000), clientv3.WithLease(lease.ID)); err != nil {
			return err
		}
		_, err = c.Get(s.ctx, key)
		return err
	})
}

func (s *soak) contend() {
	for _, port := range profile.Ports() {
		session := s.session(s.Client(s.t, port, profile.Lock, profile.Campaign))
		work := func(ctx context.Context) error {
			pause.For(ctx, 50*time.Millisecond)
			return ctx.Err()
		}
		s.every("lock", 10*time.Millisecond, func(i int) error {
			return session.Mutex(fmt.Sprint("contended/", i/100)).Do(s.ctx, func(ctx context.Context, _ *conclave.Hold) error { return work(ctx) })
		})
		s.every("lead", 500*time.Millisecond, func(int) error {
			return session.Election("leader").Lead(s.ctx, string(port), func(ctx context.Context, _ *conclave.Term) error { return work(ctx) })
		})
	}
}

func (s *soak) workJobs() {
	queue := s.Client(s.t, profile.ClientPort, profile.Enqueue).Queue("jobs")
	s.every("enqueue", 40*time.Millisecond, func(i int) error {
		_, err := queue.Enqueue(s.ctx, make([]byte, 500), conclave.WithGroup(fmt.Sprint(i/10)))
		return err
	})
	worker := s.session(s.Client(s.t, profile.EtcdPort, profile.Work)).Worker("jobs")
	s.every("claim and ack", 10*time.Millisecond, func(int) error {
		jobs, err := worker.Claim(s.ctx, 10)
		for _, job := range jobs {
			err = errors.Join(err, job.Ack(s.ctx))
		}
		return err
	})
}

// comeAndGo has short-lived clients register an instance.
func (s *soak) comeAndGo() {
	user, err := s.User(s.ctx, profile.Register)
	if err != nil {
		s.t.Fatal(err)
	}
	s.every("dial, register and close", 500*time.Millisecond, func(i int) error {
		c, err := s.Dial(s.ctx, profile.Ports()[i%2], user)
		if err != nil {
			return err
		}
		return errors.Join(c.WithSession(s.ctx, func(ctx context.Context, session *conclave.Session) error {
			_, err := session.Register(ctx, conclave.Instance{Service: "web", ID: fmt.Sprint(i), Address: "127.0.0.1:1"})
			return err
		}), c.Close())
	})
}
