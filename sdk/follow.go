package conclave

import (
	"context"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// incoming is a stream from a node. It ends with the context that opened it.
type incoming[Res any] interface {
	Receive() bool
	Msg() *Res
	Err() error
}

// follow reads a stream. It passes each message to next, and opens the stream
// again at another node when it breaks, until ctx is done, the service refuses,
// or next returns false. It returns the error that ended it, or nil if next did.
//
// method opens a stream. open is called before each attempt, so that the request
// can resume after the last message.
func follow[Req, Res any, S incoming[Res]](
	ctx context.Context,
	c *caller,
	method func(*services, context.Context, *Req) (S, error),
	open func() *Req,
	next func(*Res) bool,
) error {
	ctx, stop := c.attached(ctx)
	defer stop()
	a := attempts{client: c, effect: reads, waits: true}
	unable := make(map[*node]bool) // the nodes at which this stream cannot open
	for {
		if err := a.ended(ctx); err != nil {
			return err
		}
		req := open()
		if err := resolveNamespace(ctx, c, req); err != nil {
			return err
		}
		opened := false
		at, more, err := receive(ctx, c, method, req, func(res *Res) bool {
			opened = true
			a.client.answered()
			a.backoff.reset()
			a.last = nil
			return next(res)
		})
		if !more {
			return nil
		}
		if err == nil {
			// Streams never end by themselves, so the node has stopped.
			err = fault.New(fault.Unavailable, "the stream ended")
		}
		if opened {
			clear(unable)
		} else if fault.From(err).UnknownCall && !at.hinted {
			if unable[at] = true; len(unable) == len(c.endpoints.nodes) {
				return err
			}
		}
		revoked := opened && c.user != nil && fault.Is(err, fault.Unauthenticated) // the next attempt logs in
		if err == errEvicted || revoked || fault.Is(err, fault.Resync) {
			pause.For(ctx, a.backoff.next(1)) // the next stream has what was missed
			continue
		}
		if err := a.failed(ctx, at, err); err != nil {
			return err
		}
	}
}

// receive reads one stream at one node. more is false if next returned false.
func receive[Req, Res any, S incoming[Res]](
	ctx context.Context,
	c *caller,
	method func(*services, context.Context, *Req) (S, error),
	req *Req,
	next func(*Res) bool,
) (at *node, more bool, err error) {
	at, ctx, stop := c.endpoints.attach(ctx)
	defer stop() // ends the stream; Close would wait for the node
	var (
		stream   S
		received bool
	)
	// A node rejects a token in place of the first message.
	err = c.authenticated(ctx, at, c.requestTimeout, func() (err error) {
		if stream, err = method(at.long, ctx, req); err != nil {
			return err
		}
		if received = stream.Receive(); received {
			return nil
		}
		return stream.Err()
	})
	if received {
		for ; received; received = stream.Receive() {
			if !next(stream.Msg()) {
				return at, false, nil
			}
		}
		err = stream.Err()
	}
	switch {
	case evicted(ctx):
		return at, true, errEvicted
	case err != nil:
		return at, true, fault.From(err).At(at.url).Err()
	}
	return at, true, nil
}
