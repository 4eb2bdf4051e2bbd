//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// applicationFailure is the exit code of a block that fails. The CLI has no such code of its own.
const applicationFailure = 42

// exitLost is the CLI's exit code for a loss.
const exitLost = 4

// launchers has the words before the child's command for each form of code.
var launchers = map[string][]string{
	"wrapped":   {"sh", "-c", `"$@"; exit`, "sh"},
	"elsewhere": {"sh", "-c", `setsid "$@" & wait $!`, "sh"},
}

// block runs a wrapper for one grant. For a term it runs it again after a loss, as a service manager does.
func (o *operation) block(terminated context.Context) (fields, error) {
	args, known := map[string][]string{
		"lock":       {"lock", o.Name},
		"locks":      {"lock", o.Name, o.Name + "-2", o.limit()},
		"barrier":    {"barrier", "enter", o.Name, "--parties", "1", "--on-loss", "break"},
		"term":       {"elect", o.Name, "value"},
		"job":        {"queue", "take", o.Name, "--claim-for", millis(o.TTL).String()},
		"partitions": {"partitions", "join", o.Name, "--of", "1"},
	}[o.Grant]
	if !known {
		return nil, fmt.Errorf("unknown grant %q", o.Grant)
	}
	defer context.AfterFunc(terminated, o.cancel)()
	for {
		p := o.wrap(nil, args...)
		for c := p.next(); c != nil; c = p.next() {
			o.play(c)
		}
		failed, _ := errors.AsType[*failure](p.err)
		switch {
		case failed == nil:
			return nil, nil
		case failed.code == exitLost && o.Grant == "term" && o.ctx.Err() == nil:
			continue
		}
		ran := failed.code == applicationFailure || strings.Contains(failed.message, "exited with code")
		return fields{"ran": ran, "completed": strings.HasSuffix(failed.message, "exited with code 0")}, failed
	}
}

// play makes a child behave as the block's form, and emits its events.
func (o *operation) play(c *child) {
	emit := func(event string) { o.emit(fields{"event": event}, nil) }
	emit("enter")
	code := 1
	select {
	case code = <-o.finished:
	case <-c.gone:
	case <-c.terminated:
		emit("signaled")
		var cleaned <-chan time.Time
		if o.Form != "never" {
			cleaned = time.After(millis(o.Linger))
		}
		select {
		case <-cleaned:
		case <-c.gone:
		}
		if o.Form == "swallowing" {
			code = 0
		}
	}
	emit("exit")
	c.exit(code)
	<-c.gone
}
