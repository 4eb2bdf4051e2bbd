//go:build unix

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// timeout replaces the default of --timeout, which is short for a busy machine.
	timeout = 15 * time.Second
	// restartPause is the pause before a wrapper runs again, as under a service manager.
	restartPause = 100 * time.Millisecond
)

var errEnded = errors.New("the child has ended")

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// run executes a request. terminated is done after the driver has received SIGTERM.
func (o *operation) run(terminated context.Context) (fields, error) {
	switch o.Op {
	case "put":
		args := []string{"put", o.Key, o.Value}
		if o.Guard != 0 {
			args = append(args, "--guard", earlier(o.Guard).child.variable("HOLDS"))
		}
		return o.call(args...)
	case "add":
		return o.call("counter", "add", o.Name, "1")
	case "enqueue":
		return o.enqueue()
	case "session": // each wrapper opens its own, with this TTL
		return nil, nil
	case "lock":
		return o.lock()
	case "register":
		args := []string{"service", "register", o.Name, o.Value, "--id", o.Key, "--reregister", "--drain", "0s"}
		if o.Background {
			args = append(args, "--background")
		}
		if o.Check != "" {
			args = append(args, "--check", o.Check, "--check-every", millis(o.Every).String(), "--check-cacert", o.CA)
		}
		return nil, o.hold(nil, args...)
	case "check":
		return fields{"held": earlier(o.Of).child.runs()}, nil
	case "release":
		held := earlier(o.Of)
		held.released.Store(true)
		held.child.exit(0)
		return nil, held.wrapper.wait()
	case "cancel":
		earlier(o.Of).cancel()
		return nil, nil
	case "block_log":
		for p := range running.Range {
			p.(*process).block()
		}
		return nil, nil
	case "lead":
		o.repeat(o.lead, "elect", o.Name, o.Value, o.limit())
		return nil, nil
	case "campaign":
		return nil, o.hold(nil, "elect", o.Name, "value", o.limit())
	case "extend":
		of := earlier(o.Of)
		args := []string{map[string]string{"lock": "mutex", "campaign": "election"}[of.Op], "extend"}
		if o.Timeout > 0 {
			args = append(args, "--timeout", millis(o.Timeout).String())
		}
		return nil, start(o.ctx, of.child.Env, nil, args...).wait()
	case "work":
		var workers sync.WaitGroup
		for range o.Concurrency {
			workers.Go(func() { o.repeat(o.work, "queue", "take", o.Name, "--claim-for", millis(o.Claim).String()) })
		}
		workers.Wait()
		return nil, nil
	case "block":
		return o.block(terminated)
	case "follow":
		return o.call("queue", "wait", o.Name, "--dedup", o.Key, fmt.Sprint("--check-result=", o.Read))
	case "progress":
		c, _ := earlier(o.Of).jobs.Load(o.Job)
		job := c.(*child)
		return o.call("queue", "progress", job.variable("QUEUE"), job.variable("JOB_ID"), job.variable("RECEIPT"), o.Value)
	case "finish":
		if of := earlier(o.Of); of.Op == "block" {
			of.finished <- min(len(o.Value), 1) * applicationFailure
		}
		if c, runs := earlier(o.Of).jobs.LoadAndDelete(o.Job); runs {
			c.(*child).exit(min(len(o.Value), 1))
		}
		return nil, nil
	case "watch":
		return nil, o.stream("change", "watch", "--prefix", o.Key, "--rev", strconv.FormatInt(o.Revision, 10))
	case "observe":
		return nil, o.stream("leader", "election", "observe", o.Name)
	case "discover":
		return nil, o.stream("instances", "service", "watch", o.Name)
	}
	return nil, fmt.Errorf("unknown op %q", o.Op)
}

// result has the fields of the CLI's JSON output that the driver reports.
type result struct {
	Outcome   string
	Result    string
	Loss      string `json:"result_loss"`
	Revision  int64
	Job       int64 `json:"job_id"`
	Key       string
	KV        struct{ Value string }
	Leader    struct{ Term int64 }
	Instances []struct{ ID string }
}

func (o *operation) call(args ...string) (fields, error) {
	var r result
	args = append(args, "-w", "json", "--timeout", cmp.Or(millis(o.Timeout), timeout).String())
	err := start(o.ctx, []string{"TRACEPARENT=" + o.Trace}, func(line []byte) { check(json.Unmarshal(line, &r)) }, args...).wait()
	return fields{"revision": r.Revision, "job": r.Job, "outcome": r.Outcome, "loss": r.Loss, "value": r.Result}, err
}

func (o *operation) enqueue() (fields, error) {
	args := []string{"queue", "put", o.Name}
	if o.Key != "" {
		args = append(args, "--header", "traceparent="+o.Key)
	}
	if o.Backoff > 0 {
		args = append(args, "--backoff", millis(o.Backoff).String())
	}
	if o.MaxBackoff > 0 {
		args = append(args, "--max-backoff", millis(o.MaxBackoff).String())
	}
	if !o.Txn {
		return o.call(append(args, o.Value)...)
	}
	file, err := os.CreateTemp("", "jobs")
	check(err)
	defer func() { check(os.Remove(file.Name())) }()
	_, err = file.WriteString(o.Value)
	check(err, file.Close())
	return o.call(append(args, "--file", file.Name())...)
}

func (o *operation) stream(event string, args ...string) error {
	return start(o.ctx, nil, func(line []byte) {
		var r result
		check(json.Unmarshal(line, &r))
		ids := []string{}
		for _, instance := range r.Instances {
			ids = append(ids, instance.ID)
		}
		o.emit(fields{"event": event, "key": r.Key, "value": r.KV.Value, "revision": r.Revision, "token": r.Leader.Term, "ids": ids}, nil)
	}, append(args, "-w", "json")...).wait()
}

func (o *operation) lock() (fields, error) {
	args := []string{"lock", o.Name, "--lock-delay", millis(o.Delay).String(), o.limit()}
	if o.Shared {
		args = append(args, "--shared")
	}
	if o.Slots > 0 {
		args = append(args, "--slots", strconv.Itoa(o.Slots))
	}
	if o.Timeout > 0 {
		args = append(args, "--wait", millis(o.Timeout).String())
	}
	if o.Session != 0 {
		o.TTL = earlier(o.Session).TTL
	}
	var env []string
	if o.Inside != 0 {
		env = earlier(o.Inside).child.Env
	}
	if err := o.hold(env, args...); err != nil {
		return nil, err
	}
	return fields{"token": o.child.number("TOKEN")}, nil
}

func (o *operation) limit() string { return "--time-limit=" + millis(o.Limit).String() }

// hold starts a wrapper, and returns when its child runs.
func (o *operation) hold(env []string, args ...string) error {
	o.wrapper = o.wrap(env, args...)
	if o.child = o.wrapper.next(); o.child == nil {
		return cmp.Or(o.wrapper.err, errEnded)
	}
	go func() {
		if <-o.child.gone; !o.released.Load() {
			o.emit(fields{"event": "lost"}, o.cause())
		}
	}()
	return nil
}

// cause returns the wrapper's explanation for the end of its child. Waiting for it delays the event, so
// the limit is less than the wrapper's grace period.
func (o *operation) cause() error {
	if !o.Stubborn && !o.wrapper.blocked.Load() {
		select {
		case <-o.wrapper.done:
			return cmp.Or(o.wrapper.err, errEnded)
		case <-time.After(millis(o.TTL) / 10):
		}
	}
	return errEnded
}

// repeat runs a wrapper until the operation is canceled, and calls each for its children.
func (o *operation) repeat(each func(*child), args ...string) {
	for ; o.ctx.Err() == nil; pause.For(o.ctx, restartPause) {
		p := o.wrap(nil, args...)
		for c := p.next(); c != nil; c = p.next() {
			each(c)
		}
		log.Printf("%s has exited: %v", args[0], p.err)
	}
}

func (o *operation) lead(c *child) {
	o.emit(fields{"event": "elected", "token": c.number("TERM")}, nil)
	<-c.gone
	o.emit(fields{"event": "lost"}, errEnded)
}

func (o *operation) work(c *child) {
	id := c.number("JOB_ID")
	o.jobs.Store(id, c)
	o.emit(fields{
		"event": "job", "job": id, "value": c.Input, "attempt": c.number("ATTEMPT"), "token": c.number("RECEIPT"),
		"key": c.variable("JOB_KEY"), "headers": json.RawMessage(c.variable("HEADERS")),
	}, nil)
	if <-c.gone; o.jobs.CompareAndDelete(id, c) {
		o.emit(fields{"event": "lost", "job": id}, errEnded)
	}
}
