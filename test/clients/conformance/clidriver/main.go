//go:build unix

// Command clidriver is the conformance suite's driver for the CLI. Its arguments are the conclave binary,
// which it runs for each request with itself as the child command, and a directory for sockets. See
// ../README.md.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
)

type request struct {
	ID, Of, Session, Inside, Guard int
	Op, Name, Key, Value, Trace    string
	Grant, Form                    string
	Linger                         int64 `json:"linger_ms"`
	Check, CA                      string
	Every                          int64 `json:"every_ms"`
	Shared, Stubborn, Txn, Read    bool
	Background                     bool
	Slots, Concurrency             int
	Revision, Job                  int64
	TTL                            int64 `json:"ttl_ms"`
	Timeout                        int64 `json:"timeout_ms"`
	Claim                          int64 `json:"claim_ms"`
	Grace                          int64 `json:"grace_ms"`
	Backoff                        int64 `json:"backoff_ms"`
	MaxBackoff                     int64 `json:"max_backoff_ms"`
	Limit                          int64 `json:"limit_ms"`
	Delay                          int64 `json:"delay_ms"`
}

type fields map[string]any

// operation is a request, and what later ones use of it.
type operation struct {
	request
	// ctx is canceled to send SIGTERM to the operation's processes.
	ctx    context.Context
	cancel context.CancelFunc
	// wrapper and child belong to a lock or a registration.
	wrapper  *process
	child    *child
	released atomic.Bool
	// jobs has the child of each running job.
	jobs sync.Map
	// finished has the exit code that a block's child is told to end with.
	finished chan int
}

var (
	operations sync.Map
	writing    sync.Mutex
)

func earlier(id int) *operation {
	o, _ := operations.Load(id)
	return o.(*operation)
}

func (o *operation) emit(out fields, err error) {
	if out == nil {
		out = fields{}
	}
	if out["id"] = o.ID; err != nil {
		out["error"], out["message"] = reason(err), err.Error()
		if o.ctx.Err() != nil && out["event"] == nil {
			out["error"] = "CANCELED"
		}
	}
	writing.Lock()
	defer writing.Unlock()
	check(json.NewEncoder(os.Stdout).Encode(out))
}

func check(errs ...error) {
	if err := errors.Join(errs...); err != nil {
		log.Fatal(err)
	}
}

func main() {
	if os.Args[1] == childArgument {
		runChild()
	}
	terminated, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	lines := bufio.NewScanner(os.Stdin)
	for lines.Buffer(nil, 4<<20); lines.Scan(); {
		o := &operation{finished: make(chan int, 1)}
		check(json.Unmarshal(lines.Bytes(), &o.request))
		o.ctx, o.cancel = context.WithCancel(context.Background())
		operations.Store(o.ID, o)
		go func() { o.emit(o.run(terminated)) }()
	}
	check(lines.Err())
}
