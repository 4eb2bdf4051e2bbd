package proxy

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"net/http"
	"sync/atomic"

	"google.golang.org/protobuf/proto"
)

// relay is a stream that is being forwarded.
type relay struct {
	// messages receives the node's response.
	messages *io.PipeWriter
	// closeNode closes the node's end. That also follows the client's end, unless unlink was called.
	closeNode context.CancelFunc
	unlink    func() bool
	first     atomic.Value
}

// interception ends a relay, and has the handler that takes over.
type interception Handler

func (interception) Error() string { return "the stream was intercepted" }

// First returns the first message of a stream once the client has been sent it, or nil.
func (c *Call) First() proto.Message {
	if c.Messages() == 0 {
		return nil
	}
	first, _ := c.relay.Load().first.Load().(proto.Message)
	return first
}

// Intercept stops forwarding a stream that has sent a message, and passes the client's end to a handler. The
// node's end stays open.
func (c *Call) Intercept(h Handler) {
	relay := c.relay.Load()
	relay.unlink()
	relay.messages.CloseWithError(interception(h))
}

// CutAtNode closes the node's end of a stream that has sent a message. The client's end stays open and silent.
func (c *Call) CutAtNode() { c.CutAtNodeThen((*Call).Hang) }

// CutAtNodeThen is CutAtNode with a handler for the client's end.
func (c *Call) CutAtNodeThen(h Handler) {
	c.Intercept(h)
	c.relay.Load().closeNode()
}

// openRelay forwards the request. The caller must close the response's body.
func (c *Call) openRelay() *http.Response {
	ctx, cancel := context.WithCancel(c.proxy.ctx)
	body, messages := io.Pipe()
	c.relay.Store(&relay{messages: messages, closeNode: cancel, unlink: context.AfterFunc(c.ctx, cancel)})
	res := c.send(ctx)
	go func() {
		defer res.Body.Close()
		_, err := io.Copy(messages, res.Body)
		messages.CloseWithError(err)
		<-ctx.Done()
	}()
	return &http.Response{StatusCode: res.StatusCode, Header: res.Header, Body: body}
}

func readMessage(from io.Reader) (envelope, message []byte, err error) {
	envelope = make([]byte, envelopeBytes)
	if _, err = io.ReadFull(from, envelope); err != nil {
		return nil, nil, err
	}
	message = make([]byte, binary.BigEndian.Uint32(envelope[1:]))
	_, err = io.ReadFull(from, message)
	return envelope, message, err
}

// PassMessages is Pass for a stream that breaks after n messages.
func (c *Call) PassMessages(n int) { c.passMessages(n, nil, c.Abort) }

// HangAfter is Pass for a stream that stays open and silent after n messages.
func (c *Call) HangAfter(n int) { c.passMessages(n, nil, c.Hang) }

// PassChanged is Pass for a stream whose messages are modified.
func (c *Call) PassChanged(change func(proto.Message)) { c.passMessages(-1, change, c.Abort) }

func (c *Call) passMessages(n int, change func(proto.Message), then func()) {
	res := c.openRelay()
	defer res.Body.Close()
	c.hangIfFrozen()
	maps.Copy(c.w.Header(), res.Header)
	if c.w.WriteHeader(res.StatusCode); res.StatusCode != http.StatusOK {
		_, err := io.Copy(c.w, res.Body)
		c.check(err)
		return
	}
	for ; n != 0; n-- {
		envelope, message, err := readMessage(res.Body)
		if handle, ok := errors.AsType[interception](err); ok {
			handle(c)
			return
		}
		if err == io.EOF {
			return
		}
		c.check(err)
		if c.Messages() == 0 && envelope[0] == 0 {
			c.relay.Load().first.Store(c.decode(c.method.Output(), message))
		}
		if change != nil && envelope[0] == 0 { // not the end of the stream
			decoded := c.decode(c.method.Output(), message)
			change(decoded)
			message = c.encode(decoded)
			binary.BigEndian.PutUint32(envelope[1:], uint32(len(message)))
		}
		c.hangIfFrozen()
		c.check(c.ctx.Err()) // a message that was read just before Reset is lost too
		_, err = c.w.Write(append(envelope, message...))
		c.check(errors.Join(err, http.NewResponseController(c.w).Flush()))
		c.messages.Add(1)
	}
	then()
}
