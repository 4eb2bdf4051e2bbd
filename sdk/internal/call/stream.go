package call

import (
	"context"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// Incoming is a stream from a node. It ends with the context that opened it.
type Incoming[Res any] interface {
	Receive() bool
	Msg() *Res
	Err() error
}

// Follow reads a stream. It passes each message to next, and opens the stream
// again at another node when it breaks, until ctx is done, the service refuses,
// or next returns false. It returns the error that ended it, or nil if next did.
//
// method opens a stream. open is called before each attempt, so that the request
// can resume after the last message.
func Follow[Req, Res any, S Incoming[Res]](
	ctx context.Context,
	c *Client,
	method func(*Streams, context.Context, *Req) (S, error),
	open func() *Req,
	next func(*Res) bool,
) error {
	ctx, stop := c.attached(ctx)
	defer stop()
	a := Attempts{Client: c, Effect: Reads, Waits: true}
	unable := make(map[*Node]bool) // the nodes at which this stream cannot open
	for {
		if err := a.ended(ctx); err != nil {
			return err
		}
		req := open()
		if err := resolveNamespace(ctx, c, req); err != nil {
			return err
		}
		opened := false
		at, more, err := Receive(ctx, c, method, req, func(res *Res) bool {
			opened = true
			a.Client.answered()
			a.backoff.Reset()
			a.last = nil
			return next(res)
		})
		if !more {
			return nil
		}
		if err == nil {
			// Streams never end by themselves, so the node has stopped.
			err = c.Errors.New(fault.Unavailable, "the stream ended")
		}
		if opened {
			clear(unable)
		} else if fault.From(err).UnknownCall && !at.hinted {
			if unable[at] = true; len(unable) == len(c.Endpoints.Nodes) {
				return err
			}
		}
		revoked := opened && c.User != nil && fault.Is(err, fault.Unauthenticated) // the next attempt logs in
		if err == ErrEvicted || revoked || fault.Is(err, fault.Resync) {
			pause.For(ctx, a.backoff.Next(1)) // the next stream has what was missed
			continue
		}
		if err := a.failed(ctx, at, err); err != nil {
			return err
		}
	}
}

// Receive reads one stream at one node. more is false if next returned false.
func Receive[Req, Res any, S Incoming[Res]](
	ctx context.Context,
	c *Client,
	method func(*Streams, context.Context, *Req) (S, error),
	req *Req,
	next func(*Res) bool,
) (at *Node, more bool, err error) {
	at, ctx, stop := c.Endpoints.Attach(ctx)
	defer stop() // ends the stream; Close would wait for the node
	var (
		stream   S
		received bool
	)
	// A node rejects a token in place of the first message.
	err = c.Authenticated(ctx, at, c.RequestTimeout, func() (err error) {
		if stream, err = method(at.Long, ctx, req); err != nil {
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
		return at, true, ErrEvicted
	case err != nil:
		return at, true, c.Errors.Of(fault.From(err).At(at.URL))
	}
	return at, true, nil
}
