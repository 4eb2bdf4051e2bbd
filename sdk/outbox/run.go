package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// pollInterval is the pause after a round that has found no work.
	pollInterval = 100 * time.Millisecond
	// After a batch that was not full, the relay lets rows accumulate. The pause grows with the load, so
	// that single jobs stay fast and many jobs share their commits.
	lingerPerRow = 2 * time.Millisecond
	maxLinger    = 50 * time.Millisecond
)

// Relay enqueues the committed rows in the client's namespace, and deletes them. Any number of relays can
// run at once, and may stop or pause at any point. All relays of a database need the same name, and
// permission to read and write the keys with the prefix "outbox/NAME/", where they also report their status.
//
// Relay fails if it cannot start, for example with ErrOrigin or without the tables. After that, it logs and
// retries failures until the client is closed or its namespace is deleted. It returns nil when ctx ends.
func (o *Outbox) Relay(ctx context.Context, client *conclave.Client, name string) error {
	return o.RelayNotified(ctx, client, name, nil)
}

// RelayNotified is like Relay, but also looks for rows whenever it receives from committed. The channel
// should have a buffer of one, so that senders need not block.
func (o *Outbox) RelayNotified(ctx context.Context, client *conclave.Client, name string, committed <-chan struct{}) error {
	r, err := o.start(ctx, client, name, false)
	if err == nil {
		err = r.run(ctx, committed)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// Drain relays the rows that are committed now, and returns how many it has moved. Unlike Relay, it reports
// no status and returns the first failure. It also fails if it leaves rows behind that Conclave rejects.
func (o *Outbox) Drain(ctx context.Context, client *conclave.Client, name string) (rows int, err error) {
	r, err := o.start(ctx, client, name, false)
	if err != nil {
		return 0, err
	}
	if err = r.drain(ctx); err != nil {
		err = fmt.Errorf("outbox: %w", err)
	}
	return r.moved, err
}

// Rebind assigns the table to the client's cluster and namespace, if it belongs to relays of this name elsewhere.
// Those must have stopped, or rows are enqueued in both places.
func (o *Outbox) Rebind(ctx context.Context, client *conclave.Client, name string) error {
	_, err := o.start(ctx, client, name, true)
	return err
}

func (o *Outbox) start(ctx context.Context, client *conclave.Client, name string, rebind bool) (*relay, error) {
	switch {
	case o.table.db == nil || client == nil:
		return nil, errors.New("outbox: a relay needs a database and a client")
	case name == "" || strings.Contains(name, "/"):
		return nil, fmt.Errorf("outbox: the relay's name must be a word such as \"billing\", not %q", name)
	}
	if err := o.table.checkDialect(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	key, err := o.table.bind(ctx, client, name, rebind)
	if err != nil {
		return nil, err
	}
	log := cmp.Or(o.log, slog.Default()).With("relay", name)
	return &relay{table: o.table, client: client, key: key, log: log, limit: maxRows, skipped: make(map[string]skip)}, nil
}

// permanent reports whether no retry with the same client can succeed.
func permanent(err error) bool {
	return errors.Is(err, conclave.ErrClosed) || errors.Is(err, conclave.ErrNamespaceNotFound)
}

func (r *relay) run(ctx context.Context, committed <-chan struct{}) error {
	status := newReporter(r)
	defer status.withdraw(ctx)
	r.log.Info("outbox: the relay has started", "namespace", r.client.NamespaceAddress())
	for backoff := pollInterval; ctx.Err() == nil; {
		maps.DeleteFunc(r.skipped, func(_ string, s skip) bool { return time.Now().After(s.until) })
		result, err := r.round(ctx)
		if ctx.Err() != nil {
			break
		}
		if permanent(err) {
			return fmt.Errorf("outbox: %w", err)
		}
		if err := status.report(ctx, err); err != nil {
			return fmt.Errorf("outbox: %w", err)
		}
		if err != nil {
			r.log.Warn("outbox: the relay has failed, and will retry", "in", backoff, "error", err)
			pause.For(ctx, backoff)
			r.last, r.checked, backoff = nil, time.Time{}, min(2*backoff, maxPause)
			continue
		}
		if backoff > pollInterval {
			r.log.Info("outbox: the relay has recovered")
			backoff = pollInterval
		}
		switch result {
		case caughtUp:
			pause.For(ctx, min(time.Duration(len(r.last.enqueued))*lingerPerRow, maxLinger))
		case overtaken: // the pause leaves the work to the other relay
			pause.For(ctx, pollInterval)
		case idle:
			select {
			case <-ctx.Done():
			case <-time.After(pollInterval):
			case _, open := <-committed:
				if !open {
					committed = nil
				}
			}
		}
	}
	return nil
}

func (r *relay) drain(ctx context.Context) (err error) {
	for result := more; result != idle && result != caughtUp; {
		if result, err = r.round(ctx); err != nil {
			return err
		}
		if result == overtaken {
			pause.For(ctx, pollInterval)
		}
	}
	return r.table.connected(ctx, roundTimeout, func(ctx context.Context, c connection) error {
		if err := c.checkWritable(ctx); err != nil {
			return err
		}
		if err := r.deleteEnqueued(ctx, c); err != nil {
			return err
		}
		if queues := slices.Sorted(maps.Keys(r.skipped)); len(queues) > 0 {
			return fmt.Errorf("the rows for queue %q remain: %w", queues[0], r.skipped[queues[0]].why)
		}
		return c.checkNoneRejected(ctx)
	})
}
