package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/rig/link"
)

// drainBound is how long a step may take at a limit in a healthy cluster.
const drainBound = 15 * time.Second

// drainAtLimit is F36.
func drainAtLimit(ctx context.Context, s *Scene) error {
	work, err := s.newBacklog(ctx)
	if err != nil {
		return err
	}
	defer work.close(ctx)
	limit, quota := "size quota", conclave.QuotaChange{MaxBytes: new(int64(1))}
	switch s.Rand.IntN(3) {
	case 0:
		limit, quota = "write quota", conclave.QuotaChange{MaxWrites: new(int64(1))}
	case 1:
		s.begin("all disks", false)
		for _, n := range s.Cluster.Nodes() {
			n.Disk().(rig.SimulatedDisk).Crowd()
		}
		work.drain(ctx, "disk space")
		s.wait(ctx)
		for _, n := range s.Cluster.Nodes() {
			err = errors.Join(err, n.Disk().Free())
		}
		pause.For(ctx, 2*time.Second) // until the alarms have ended
		return err
	}
	s.begin(limit, false)
	err = repeat(ctx, func(ctx context.Context) error {
		_, err := s.Client.SetQuota(ctx, work.namespace, quota)
		return err
	})
	if err == nil {
		work.drain(ctx, limit)
	}
	return err
}

// backlog is a namespace with unfinished work: a job, an instance, and a lock with a waiter.
type backlog struct {
	*Scene
	namespace string
	client    *conclave.Client
	instance  *conclave.Registration
	hold      *conclave.Hold
	granted   chan error
}

func (s *Scene) newBacklog(ctx context.Context) (b *backlog, err error) {
	b = &backlog{Scene: s, namespace: fmt.Sprintf("backlog-%x", s.Rand.Uint32()), granted: make(chan error, 1)}
	if _, err = s.populate(ctx, b.namespace); err != nil {
		return nil, err
	}
	if b.client, err = s.Cluster.Dial(ctx, conclave.WithNamespace(b.namespace)); err != nil {
		return nil, err
	}
	if err = b.fill(ctx); err != nil {
		b.close(ctx)
	}
	if errors.Is(err, conclave.ErrNoSpace) { // an earlier fault has left little
		return nil, errNothing
	}
	return b, err
}

func (b *backlog) fill(ctx context.Context) (err error) {
	var sessions [2]*conclave.Session
	for i := range sessions {
		if sessions[i], err = b.client.NewSession(ctx, conclave.WithTTL(time.Minute)); err != nil {
			return err
		}
	}
	if _, err = b.client.Queue("q").Enqueue(ctx, nil, conclave.WithRetain(time.Hour)); err != nil {
		return err
	}
	if b.instance, err = sessions[0].Register(ctx, conclave.Instance{Service: "s", ID: "i", Address: "10.0.0.1:80"}); err != nil {
		return err
	}
	if b.hold, err = sessions[0].Mutex("m").Lock(ctx); err != nil {
		return err
	}
	go func() { // ends with the client
		_, err := sessions[1].Mutex("m").Lock(ctx)
		b.granted <- err
	}()
	for len(b.granted) == 0 && pause.For(ctx, 20*time.Millisecond) {
		if m, err := b.client.Mutex("m").Info(ctx); err != nil || m.Waiting > 0 {
			return err
		}
	}
	return <-b.granted
}

func (b *backlog) close(ctx context.Context) {
	_ = b.client.Close()
	_ = b.Client.DeleteNamespace(ctx, b.namespace) // only to keep the state small
}

// drain checks promise S6 while a producer keeps the namespace at a limit, which the status must name.
func (b *backlog) drain(ctx context.Context, limit string) {
	ctx, stop := context.WithCancel(ctx)
	var producer sync.WaitGroup
	defer producer.Wait()
	defer stop()
	producer.Go(func() {
		for pause.For(ctx, 50*time.Millisecond) {
			_, _ = b.client.Counter("c").Add(ctx, 1) // it uses up a write quota
		}
	})
	for _, step := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"the status", func(ctx context.Context) error { return b.awaitStatus(ctx, limit) }},
		{"a new worker", func(ctx context.Context) error { return b.work(ctx, limit) }},
		{"a health change", func(ctx context.Context) error {
			return b.instance.Update(ctx, conclave.SetStatus(conclave.InstanceDown))
		}},
		{"a drain", b.instance.Drain},
		{"a deregistration", b.instance.Deregister},
		{"a resent wait", b.handOver},
	} {
		bounded, cancel := context.WithTimeout(ctx, drainBound)
		if err := step.do(bounded); err != nil && ctx.Err() == nil {
			b.complain("%s failed at a limit (%s): %v", step.name, limit, err)
		}
		cancel()
	}
}

// awaitStatus waits until the status names a limit, and the limit is enforced.
func (b *backlog) awaitStatus(ctx context.Context, limit string) error {
	for pause.For(ctx, 200*time.Millisecond) {
		view, err := b.client.ClusterView(ctx)
		if err != nil {
			return err
		}
		overview, err := b.client.Overview(ctx)
		if err != nil || strings.Contains(fmt.Sprint(view.Problems, overview.Findings), limit) {
			pause.For(ctx, time.Second) // the size quota has a grace period
			return err
		}
	}
	return errors.New("it has no such finding")
}

// work fails the job once and then acks it, and checks what the limit lets each step store.
func (b *backlog) work(ctx context.Context, limit string) error {
	session, err := b.client.NewSession(ctx)
	if err != nil {
		return err
	}
	payload := strings.Repeat("x", 1<<10)
	for _, finish := range []func(*conclave.Job) error{
		func(j *conclave.Job) error { return j.Nack(ctx, conclave.WithStack(payload)) },
		func(j *conclave.Job) error { return j.Ack(ctx, conclave.WithResult([]byte(payload))) },
	} {
		if err == nil {
			err = b.attempt(ctx, session, limit, finish)
		}
	}
	return errors.Join(err, session.Close(ctx))
}

// attempt claims and finishes the job. A result must be stored. A stack trace must be dropped if puts are rejected
// before and after that, and kept if they are not.
func (b *backlog) attempt(ctx context.Context, session *conclave.Session, limit string, finish func(*conclave.Job) error) error {
	full := func() bool {
		if limit == "write quota" { // a put would wait for the producer
			return false
		}
		_, err := b.client.Put(ctx, "probe", "")
		return errors.Is(err, conclave.ErrNoSpace) || errors.Is(err, conclave.ErrQuotaExceeded)
	}
	jobs, err := session.Worker("q").Claim(ctx, 1)
	if err != nil {
		return err
	}
	before := full()
	if err := finish(jobs[0]); err != nil {
		return err
	}
	job, err := b.client.Queue("q").Get(ctx, jobs[0].ID)
	if err != nil {
		return err
	}
	if job.State != conclave.JobDone {
		if full() == before && (job.Stack != "") == before {
			return fmt.Errorf("the %s job stores a stack trace of %d bytes (puts are rejected: %t)", job.State, len(job.Stack), before)
		}
		return nil
	}
	end, err := b.client.Queue("q").Wait(ctx, job.ID)
	if err == nil && (end.ResultLoss != "" || len(end.Result) == 0) {
		return fmt.Errorf("Q23: a wait returns a result of %d bytes and the loss %q", len(end.Result), end.ResultLoss)
	}
	return err
}

// handOver makes the waiter reconnect, and then releases the lock.
func (b *backlog) handOver(ctx context.Context) error {
	for _, n := range b.Cluster.Nodes() {
		if err := b.Cluster.Network().Reset(n.Name(), link.Clients); err != nil {
			return err
		}
	}
	if err := b.hold.Unlock(ctx); err != nil {
		return err
	}
	select {
	case err := <-b.granted:
		return err
	case <-ctx.Done():
		return errors.New("the waiter was not told of its grant")
	}
}
