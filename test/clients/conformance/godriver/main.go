// Command godriver is the conformance suite's driver for the Go SDK. See ../README.md.
package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"sync"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

type request struct {
	ID, Of, Session, Inside, Guard int
	Op, Name, Key, Value, Trace    string
	Grant, Form                    string
	Linger                         int64 `json:"linger_ms"`
	Zone, Where                    string
	Check, CA                      string
	Every                          int64 `json:"every_ms"`
	Shared, Txn, Direct, Read      bool
	Parse, Background              bool
	Delay                          int64 `json:"delay_ms"`
	Slots, Concurrency             int
	Count, Slow, Fail              int
	Revision                       conclave.Revision
	Job                            conclave.JobID
	TTL                            int64 `json:"ttl_ms"`
	Timeout                        int64 `json:"timeout_ms"`
	Claim                          int64 `json:"claim_ms"`
	Grace                          int64 `json:"grace_ms"`
	Backoff                        int64 `json:"backoff_ms"`
	MaxBackoff                     int64 `json:"max_backoff_ms"`
	Limit                          int64 `json:"limit_ms"`
	Skip                           int64 `json:"skip_ms"`
}

type fields map[string]any

// operation is a request, and what later ones use of it.
type operation struct {
	request
	ctx     context.Context
	cancel  context.CancelFunc
	session *conclave.Session
	hold    *conclave.Hold
	view    *conclave.View[string]
	release func() error
	extend  func(context.Context) error
	// handlers has each running job.
	handlers sync.Map
	// finish has the outcome for the code of a block.
	finish chan string
}

var (
	client     *conclave.Client
	operations sync.Map
	writing    sync.Mutex
)

var disconnectMs = os.Getenv("DRIVER_RELEASE_ON_DISCONNECT_MS")

// logging is locked by block_log.
var logging sync.RWMutex

// blockable is a log handler that blocks in its first method after block_log.
type blockable struct{ slog.Handler }

func (b blockable) Enabled(ctx context.Context, level slog.Level) bool {
	logging.RLock()
	defer logging.RUnlock()
	return b.Handler.Enabled(ctx, level)
}

// Handle also emits errors as events, and warnings if the sessions have presence streams.
func (b blockable) Handle(ctx context.Context, r slog.Record) error {
	event := "logged"
	if r.Level < slog.LevelError {
		event = "warned"
	}
	if r.Level >= slog.LevelError || r.Level >= slog.LevelWarn && disconnectMs != "" {
		text := r.Message
		r.Attrs(func(a slog.Attr) bool {
			text += " " + a.String()
			return true
		})
		new(operation).emit(fields{"event": event, "message": text}, nil)
	}
	return b.Handler.Handle(ctx, r)
}

func (b blockable) WithAttrs(attrs []slog.Attr) slog.Handler {
	return blockable{b.Handler.WithAttrs(attrs)}
}

func earlier(id int) *operation {
	o, _ := operations.Load(id)
	return o.(*operation)
}

func (o *operation) emit(out fields, err error) {
	if out == nil {
		out = fields{}
	}
	if out["id"] = o.ID; err != nil {
		out["error"], out["message"] = "CANCELED", err.Error()
		if e, ok := errors.AsType[*conclave.Error](err); ok && (o.ctx.Err() == nil || out["event"] != nil) {
			out["error"] = e.Reason
		} else if errors.Is(err, errApplication) {
			out["error"] = "APPLICATION"
		}
	}
	writing.Lock()
	defer writing.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(out); err != nil {
		log.Fatal(err)
	}
}

func observe(ctx context.Context, op conclave.Operation) (context.Context, func(conclave.Outcome, error)) {
	return ctx, func(outcome conclave.Outcome, _ error) {
		new(operation).emit(fields{"event": "observed", "message": fmt.Sprintf("%s %s %s", op.Type, cmp.Or(op.Name, "-"), outcome)}, nil)
	}
}

func main() {
	opts := []conclave.Option{conclave.FromEnv(), conclave.WithJobHeaders(inject),
		conclave.WithLogger(slog.New(blockable{slog.NewTextHandler(os.Stderr, nil)}))}
	if os.Getenv("DRIVER_EXIT_ON_LOSS") != "" {
		opts = append(opts, conclave.WithExitOnLoss())
	}
	if os.Getenv("DRIVER_OBSERVE") != "" {
		opts = append(opts, conclave.WithObserver(observe))
	}
	if os.Getenv("DRIVER_SPANS") != "" {
		opts = append(opts, conclave.WithObserver(tracing()))
	}
	if disconnectMs != "" {
		grace, err := time.ParseDuration(disconnectMs + "ms")
		if err != nil {
			log.Fatal(err)
		}
		opts = append(opts, conclave.WithReleaseOnDisconnect(grace))
	}
	var err error
	if client, err = conclave.Dial(context.Background(), nil, opts...); err != nil {
		log.Fatal(err)
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Buffer(nil, 4<<20); lines.Scan(); {
		o := &operation{finish: make(chan string, 1)}
		if err := json.Unmarshal(lines.Bytes(), &o.request); err != nil {
			log.Fatal(err)
		}
		o.ctx, o.cancel = context.WithCancel(context.Background())
		operations.Store(o.ID, o)
		go func() { o.emit(o.run()) }()
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}
