package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func (o *operation) run() (fields, error) {
	switch o.Op {
	case "put":
		if o.Guard != 0 {
			res, err := client.Txn().If(earlier(o.Guard).hold.Guard()).Then(conclave.OpPut(o.Key, o.Value)).Commit(o.ctx)
			if err != nil {
				return nil, err
			}
			return fields{"revision": res.Revision}, nil
		}
		revision, err := client.Put(o.ctx, o.Key, o.Value)
		return fields{"revision": revision}, err
	case "add":
		ctx, cancel := o.limited()
		defer cancel()
		_, err := client.Counter(o.Name).Add(ctx, 1)
		return nil, err
	case "commit":
		ctx, cancel := o.limited()
		defer cancel()
		_, err := client.Txn().If(conclave.Version(o.Key).Equal(0)).Then(conclave.OpPut(o.Key, ""), earlier(o.Of).hold.OpUnlock()).Commit(ctx)
		return nil, err
	case "enqueue":
		return o.enqueue()
	case "session":
		return nil, o.openSession()
	case "lock", "enter":
		return o.lock()
	case "block":
		return o.block()
	case "each", "share", "resume", "owners", "locate":
		return o.partitions()
	case "close":
		return nil, client.Close()
	case "step":
		_, err := client.Txn().Then(o.running().OpAck(), conclave.OpEnqueue(o.Name, nil)).Commit(o.ctx)
		return nil, err
	case "follow":
		return o.follow()
	case "progress":
		return nil, o.running().Progress(o.ctx, o.Value)
	case "stall":
		job := o.running()
		if err := stall(); err != nil {
			return nil, err
		}
		if job != nil {
			return fields{"held": job.ctx.Err() == nil}, nil
		}
		fallthrough
	case "check":
		if view := earlier(o.Of).view; view != nil {
			return fields{"held": view.Current(), "rejected": view.Err() != nil}, nil
		}
		return fields{"held": earlier(o.Of).hold.Held()}, nil
	case "skip":
		return fields{"held": earlier(o.Of).hold.Remaining() > millis(o.Skip)}, nil
	case "downgrade":
		return nil, o.within(earlier(o.Of).hold.Downgrade)
	case "block_log":
		logging.Lock()
		return nil, nil
	case "release":
		return nil, earlier(o.Of).release()
	case "cancel":
		earlier(o.Of).cancel()
		return nil, nil
	case "lead":
		return nil, client.Election(o.Name).Run(o.ctx, o.Value, o.lead, o.ttl(), conclave.WithTimeLimit(millis(o.Limit)))
	case "campaign":
		return o.campaign()
	case "extend":
		return nil, o.within(earlier(o.Of).extend)
	case "work":
		return nil, o.work()
	case "finish":
		if earlier(o.Of).Op == "block" {
			earlier(o.Of).finish <- o.Value
		} else if h, running := earlier(o.Of).handlers.LoadAndDelete(o.Job); running {
			h.(*handler).outcome <- o.Value
		}
		return nil, nil
	case "register":
		return nil, o.register()
	case "request":
		return o.send()
	case "watch":
		return nil, o.watch()
	case "view":
		return nil, o.followView()
	case "observe":
		return nil, o.followLeader()
	case "discover":
		return nil, o.discover()
	}
	return nil, fmt.Errorf("unknown op %q", o.Op)
}

// limited returns a context with the request's timeout, if it has one.
func (o *operation) limited() (context.Context, context.CancelFunc) {
	if o.Timeout == 0 {
		return context.WithCancel(o.ctx)
	}
	return context.WithTimeout(o.ctx, millis(o.Timeout))
}

// within makes a call with the context of limited.
func (o *operation) within(call func(context.Context) error) error {
	ctx, cancel := o.limited()
	defer cancel()
	return call(ctx)
}

// stall stops the process, and returns once it has continued.
func stall() error {
	began := time.Now()
	if err := syscall.Kill(os.Getpid(), syscall.SIGSTOP); err != nil {
		return err
	}
	for time.Since(began) < time.Second { // another thread may receive the signal
	}
	return nil
}

func (o *operation) ttl() conclave.SessionOption {
	return conclave.WithTTL(cmp.Or(millis(o.TTL), 10*time.Second))
}

// reportLoss sends an event when a context ends, unless the driver has ended it.
func (o *operation) reportLoss(ctx context.Context) {
	context.AfterFunc(ctx, func() {
		if err := context.Cause(ctx); errors.Is(err, conclave.ErrLost) {
			o.emit(fields{"event": "lost"}, err)
		}
	})
}

func (o *operation) openSession() (err error) {
	if o.session, err = client.NewSession(o.ctx, o.ttl()); err == nil {
		o.release = func() error { return o.session.Close(o.ctx) }
		o.reportLoss(o.session.Context())
	}
	return err
}

func (o *operation) lock() (_ fields, err error) {
	ctx := o.ctx
	switch {
	case o.Inside != 0:
		outer := earlier(o.Inside)
		o.session, o.TTL, ctx = outer.session, outer.TTL, outer.inside()
	case o.Session != 0:
		o.session = earlier(o.Session).session
	}
	opts := []conclave.MutexOption{conclave.WithTimeLimit(millis(o.Limit))}
	var in interface {
		Mutex(string, ...conclave.MutexOption) *conclave.Mutex
		Semaphore(string, int, ...conclave.MutexOption) *conclave.Mutex
	} = o.session
	if o.session == nil {
		in, opts = client, append(opts, o.ttl())
	}
	if o.Shared {
		opts = append(opts, conclave.Shared())
	}
	if o.Timeout > 0 {
		opts = append(opts, conclave.WithWait(millis(o.Timeout)))
	}
	mutex := in.Mutex(o.Name, opts...)
	if o.Slots > 0 {
		mutex = in.Semaphore(o.Name, o.Slots, opts...)
	}
	if o.hold, err = mutex.Lock(ctx); err != nil {
		return nil, err
	}
	o.release = func() error {
		ctx, cancel := context.WithTimeout(o.ctx, millis(10_000)) // the other clients have a default timeout
		defer cancel()
		return o.hold.Unlock(ctx)
	}
	o.extend = o.hold.Extend
	o.reportLoss(o.hold.Context())
	return fields{"token": o.hold.Token()}, nil
}

// inside returns a context inside a hold and those around it, as in nested calls of Do.
func (o *operation) inside() context.Context {
	holds := conclave.Holds{o.hold}
	for outer := o.Inside; outer != 0; outer = earlier(outer).Inside {
		holds = append(holds, earlier(outer).hold)
	}
	return holds.Context()
}

func (o *operation) work() error {
	o.release = client.Close
	opts := []conclave.WorkOption{conclave.WithClaimFor(millis(o.Claim)), conclave.WithConcurrency(o.Concurrency), conclave.FinishWithin(millis(o.Grace))}
	if o.TTL != 0 {
		opts = append(opts, o.ttl())
	}
	return client.Queue(o.Name).Work(o.ctx, o.handle, opts...)
}

func (o *operation) campaign() (fields, error) {
	term, err := client.Election(o.Name).Campaign(o.ctx, "", o.ttl(), conclave.WithTimeLimit(millis(o.Limit)))
	if err != nil {
		return nil, err
	}
	o.extend, o.release = term.Extend, func() error { return term.Resign(o.ctx) }
	o.reportLoss(term.Context())
	return fields{"token": term.Number()}, nil
}

func (o *operation) lead(ctx context.Context, term *conclave.Term) error {
	o.emit(fields{"event": "elected", "token": term.Number()}, nil)
	o.reportLoss(term.Context())
	<-ctx.Done()
	return nil
}

// handler is a running job.
type handler struct {
	*conclave.Job
	ctx     context.Context
	outcome chan string
}

// running returns the handler that the request names, or nil.
func (o *operation) running() *handler {
	found, _ := earlier(o.Of).handlers.Load(o.Job)
	h, _ := found.(*handler)
	return h
}

func (o *operation) follow() (fields, error) {
	end, err := client.Queue(o.Name).WaitByDedup(o.ctx, o.Key)
	if err != nil {
		return nil, err
	}
	var result []byte
	if o.Read {
		result, err = end.ReadResult()
	}
	return fields{"job": end.ID, "outcome": end.Outcome, "loss": end.ResultLoss, "value": string(result)}, err
}

func (o *operation) handle(ctx context.Context, job *conclave.Job) error {
	value := string(job.Body)
	switch {
	case o.Parse:
		if err := job.JSON(&value); err != nil {
			return err
		}
	case value == "fast":
		return nil
	case value == "spawns":
		if _, err := client.Queue("next").Enqueue(ctx, nil); err != nil {
			return err
		}
		_, err := client.Txn().Then(conclave.OpEnqueue("next", nil)).Commit(ctx)
		return err
	}
	outcome := make(chan string, 1)
	o.handlers.Store(job.ID, &handler{job, ctx, outcome})
	o.emit(fields{"event": "job", "job": job.ID, "value": value, "attempt": job.Attempt, "token": job.Receipt, "key": job.Key, "headers": job.Headers}, nil)
	select {
	case failure := <-outcome:
		switch failure {
		case "":
			return nil
		case "Later":
			return conclave.Later(time.Hour, nil)
		case "Bury":
			return conclave.Bury(errors.New("buried"))
		}
		return errors.New(failure)
	case <-ctx.Done():
		o.emit(fields{"event": "lost", "job": job.ID}, context.Cause(ctx))
		return context.Cause(ctx)
	}
}

func (o *operation) watch() error {
	opts := []conclave.WatchOption{conclave.WithPrefix()}
	if o.Revision > 0 {
		opts = append(opts, conclave.FromRevision(o.Revision))
	}
	events := client.Watch(o.ctx, o.Key, opts...)
	if o.Value != "" {
		if _, err := client.Put(o.ctx, o.Key+o.Value, o.Value); err != nil {
			return err
		}
	}
	if o.Delay > 0 {
		o.emit(fields{"event": "standing"}, nil)
		time.Sleep(millis(o.Delay))
	}
	for event, err := range events {
		if err != nil {
			return err
		}
		o.emit(fields{"event": "change", "key": event.KV.Key, "value": event.KV.String(), "revision": event.Revision}, nil)
		time.Sleep(millis(o.Linger))
	}
	return nil
}

func (o *operation) followLeader() error {
	for leader, err := range client.Election(o.Name).Observe(o.ctx) {
		if err != nil {
			return err
		}
		o.emit(fields{"event": "leader", "token": leader.Term}, nil)
	}
	return nil
}

func (o *operation) followView() (err error) {
	o.view, err = conclave.ParsedView(o.ctx, client, o.Key, func(state conclave.State) (string, error) {
		var pairs []string
		for key, kv := range state.All() {
			if pairs = append(pairs, key+"="+kv.String()); o.Parse && kv.String() == "bad" {
				return "", errApplication
			}
			if kv.String() == "slow" {
				time.Sleep(millis(o.Linger))
			}
		}
		return fmt.Sprint(state.Revision, " ", strings.Join(pairs, ",")), nil
	})
	if err != nil {
		return err
	}
	defer o.view.Close()
	for text := range o.view.Values(o.ctx) {
		revision, pairs, _ := strings.Cut(text, " ")
		o.emit(fields{"event": "state", "revision": json.Number(revision), "value": pairs}, nil)
	}
	return nil
}

func (o *operation) discover() error {
	for update, err := range client.WatchInstances(o.ctx, o.Name) {
		if err != nil {
			return err
		}
		ids := []string{}
		for _, instance := range update.Instances {
			ids = append(ids, instance.ID)
		}
		o.emit(fields{"event": "instances", "ids": ids}, nil)
	}
	return nil
}

type traceKey struct{}

func inject(ctx context.Context, headers map[string]string) {
	if trace, _ := ctx.Value(traceKey{}).(string); trace != "" {
		headers["traceparent"] = trace
	}
}

func (o *operation) enqueue() (fields, error) {
	ctx := context.WithValue(o.ctx, traceKey{}, o.Trace)
	if o.Txn {
		_, err := client.Txn().Then(conclave.OpEnqueue(o.Name, []byte(o.Value))).Commit(ctx)
		return nil, err
	}
	var opts []conclave.EnqueueOption
	if o.Key != "" {
		opts = append(opts, conclave.WithHeaders(map[string]string{"traceparent": o.Key}))
	}
	if o.Backoff > 0 {
		opts = append(opts, conclave.WithBackoff(millis(o.Backoff), millis(cmp.Or(o.MaxBackoff, o.Backoff))))
	}
	if o.Parse {
		id, err := client.Queue(o.Name).EnqueueJSON(ctx, o.Value, opts...)
		return fields{"job": id}, err
	}
	id, err := client.Queue(o.Name).Enqueue(ctx, []byte(o.Value), opts...)
	return fields{"job": id}, err
}
