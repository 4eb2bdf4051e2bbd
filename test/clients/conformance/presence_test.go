package conformance

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// The cases "Presence/…" are about release_on_disconnect. Their comments number the rules as docs/contributing/client-protocol.md does.

const (
	// shortGrace is for cases that wait until it has passed.
	shortGrace = time.Second
	// longGrace is for cases in which the client must act within it. An eighth of it suffices on a busy machine.
	longGrace = 4 * time.Second
	// moment is how long a case waits for something that must not happen.
	moment = 300 * time.Millisecond
)

// withGrace continues with a driver that has release_on_disconnect.
func (r *rig) withGrace(grace time.Duration, env ...string) {
	r.restart(append(env, fmt.Sprint("DRIVER_RELEASE_ON_DISCONNECT_MS=", grace.Milliseconds()))...)
}

func (r *rig) kill() { r.must(r.driver.cmd.Process.Kill()) }

// present makes a driver with release_on_disconnect hold the mutex "m".
func (r *rig) present(grace, ttl time.Duration) (*operation, streamPair) {
	r.withGrace(grace)
	return r.lock(ttl), r.attached()
}

// presentBlock begins a block whose session cannot reach its TTL.
func (r *rig) presentBlock(grant *grantKind, form string) (*scene, streamPair) {
	s := cell{grant: grant, form: form}.begin(r, fields{"ttl_ms": longTTL})
	r.require(s.entered(), "the block was rejected")
	return s, r.attached()
}

func presenceOf(c *proxy.Call) *conclavev1.Presence {
	request, _ := c.Request.(*conclavev1.WatchLeaseRequest)
	return request.GetPresence()
}

func attachmentIn(m proto.Message) *conclavev1.Attachment {
	response, _ := m.(*conclavev1.WatchLeaseResponse)
	return response.GetAttached()
}

// attempts returns the requests for presence streams so far.
func (r *rig) attempts() []*proxy.Call {
	return slices.DeleteFunc(r.Calls("WatchLease"), func(c *proxy.Call) bool { return presenceOf(c) == nil })
}

// streamPair has the presence streams of a session, by index.
type streamPair [2]*proxy.Call

func (p streamPair) open() bool { return p[0].Open() && p[1].Open() }

func (p streamPair) closed() bool { return !p[0].Open() && !p[1].Open() }

func (p streamPair) shareNode() bool {
	return attachmentIn(p[0].First()).GetNode() == attachmentIn(p[1].First()).GetNode()
}

func (p streamPair) cut() {
	p[0].Cut()
	p[1].Cut()
}

func (p streamPair) intercept(h proxy.Handler) {
	p[0].Intercept(h)
	p[1].Intercept(h)
}

// attached waits until a stream is attached at each index, and returns the latest ones.
func (r *rig) attached() (streams streamPair) {
	r.until("two presence streams", func() bool {
		streams = streamPair{}
		for _, c := range r.attempts() {
			if c.Open() && attachmentIn(c.First()) != nil {
				streams[presenceOf(c).GetIndex()] = c
			}
		}
		return streams[0] != nil && streams[1] != nil
	})
	return streams
}

// disconnect cuts both streams, and lets no other attach.
func (r *rig) disconnect(streams streamPair) {
	r.Handle("WatchLease", (*proxy.Call).BadGateway)
	streams.cut()
}

// holdConfirmations lets new streams attach, and holds back their confirmations. Each one is announced on the
// first channel, and delivered after a receive from the second.
func (r *rig) holdConfirmations() (<-chan struct{}, chan<- struct{}) {
	arrived, deliver := make(chan struct{}, 1000), make(chan struct{}, 1)
	r.Handle("WatchLease", func(c *proxy.Call) {
		c.PassChanged(func(m proto.Message) {
			if c.Messages() == 0 && attachmentIn(m) != nil {
				arrived <- struct{}{}
				r.wait(deliver)
			}
		})
	})
	return arrived, deliver
}

// wait is await for a handler of the proxy.
func (r *rig) wait(c <-chan struct{}) {
	select {
	case <-c:
	case <-r.ctx.Done():
	}
}

// outlastsGrace requires that a hold is kept, by the client and by the cluster, for more than a grace period.
func (o *operation) outlastsGrace(grace time.Duration) {
	o.elapse(grace + moment)
	o.never("lost")
	o.require(o.held() && o.mutex("m").Hold != nil, "the hold was lost")
}

// lostByDisconnect requires a loss that names its cause.
func (o *operation) lostByDisconnect() {
	m := o.event("lost")
	o.require(strings.Contains(m.Message, "disconnect"), "the loss does not name the disconnect: %s", m.Message)
}

// warnings returns the operation whose events "warned" are the library's warnings.
func (r *rig) warnings() *operation { return &operation{rig: r, op: "the logger"} }

func rejectWith(code connect.Code, reason conclavev1.ErrorReason) proxy.Handler {
	return func(c *proxy.Call) { c.Reject(code, &conclavev1.ErrorInfo{Reason: reason}) }
}

var shuttingDown = rejectWith(connect.CodeUnavailable, conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN)

// overloaded is the response of a node at its limit of streams.
func overloaded(c *proxy.Call) {
	c.Reject(connect.CodeResourceExhausted, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_OVERLOADED, RetryAfter: durationpb.New(moment)})
}
