package proxy

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// The limits of a node.
const (
	maxFrameBytes = 4 << 20
	silenceLimit  = 30 * time.Second
	streamWindow  = 256 << 10
	watchWindow   = 1 << 20
)

// errCanceled is the cause of the context of a call that the client has canceled.
var errCanceled = errors.New("the client canceled the call")

// pipeline is a connection that a client has upgraded, or a shared stream of watches. The proxy ends it, and treats each of its calls as
// a request of its own. A call that breaks, breaks the connection.
type pipeline struct {
	proxy   *Proxy
	node    int
	target  string
	upgrade *http.Request
	json    bool
	// window is the unprocessed cost at which a stream pauses.
	window int64
	write  func(*conclavev1.PipelineResponse) error
	close  context.CancelFunc

	sending sync.Mutex
	open    sync.Map // the *replier of each call, by ID
}

// RejectPipelines makes clients send each call separately, as they must behind a proxy that does not upgrade
// connections. It closes the open pipelines.
func (p *Proxy) RejectPipelines() {
	p.rejects.Store(true)
	p.CutPipelines()
}

// CutPipelines closes the open pipelines.
func (p *Proxy) CutPipelines() {
	for open := range p.pipelines.Range {
		open.(*pipeline).close()
	}
}

// Pipelined reports whether the call came over a pipeline.
func (c *Call) Pipelined() bool {
	_, pipelined := c.w.(*replier)
	return pipelined
}

func (p *Proxy) servePipeline(node int, target string, w http.ResponseWriter, r *http.Request) {
	protocol := r.Header.Get("Upgrade")
	if p.rejects.Load() || protocol != wire.Protocol && protocol != wire.JSONProtocol {
		w.Header().Set("Connection", "close") // the body of a stream does not end
		w.WriteHeader(http.StatusNotImplemented)
		return
	}
	conn, in, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithCancel(p.ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // the client may have closed it
	frames := wire.NewConn(conn, in.Reader, maxFrameBytes, silenceLimit)
	l := &pipeline{proxy: p, node: node, target: target, upgrade: r, json: protocol == wire.JSONProtocol, window: streamWindow, close: cancel}
	l.write = func(response *conclavev1.PipelineResponse) error {
		frame := encodeReplies(response, l.json)
		return frames.Send(&frame)
	}
	p.pipelines.Store(l, nil)
	defer p.pipelines.Delete(l)
	if !p.isFrozen(node) {
		_, _ = fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", protocol) // the next read fails too
		l.send(&conclavev1.PipelineResponse{})
	}
	for {
		var frame wire.Encoded
		if frames.Receive(&frame) != nil {
			return
		}
		calls := decodeCalls(frame, l.json)
		if len(calls) == 0 && !p.isFrozen(node) {
			p.Pings.Add(1)
			l.send(&conclavev1.PipelineResponse{})
		}
		for _, call := range calls {
			l.accept(ctx, call)
		}
	}
}

func (l *pipeline) send(response *conclavev1.PipelineResponse) {
	l.sending.Lock()
	defer l.sending.Unlock()
	if l.write(response) != nil {
		l.close()
	}
}

func (l *pipeline) accept(ctx context.Context, call pipelinedCall) {
	found, _ := l.open.Load(call.CallID)
	switch open, known := found.(*replier); {
	case !call.Cancel && call.Done == 0:
		w := newReplier(ctx, l, call)
		l.open.Store(call.CallID, w)
		go l.serve(w, call)
	case known && call.Cancel:
		open.cancel(errCanceled)
	case known:
		open.processed(call.Done)
	}
}

func (l *pipeline) serve(w *replier, call pipelinedCall) {
	defer l.open.Delete(call.CallID)
	defer w.cancel(nil)
	defer func() {
		switch panicked := recover(); {
		case panicked != nil && panicked != http.ErrAbortHandler:
			panic(panicked)
		case panicked != nil && !errors.Is(context.Cause(w.ctx), errCanceled):
			l.close()
		}
	}()
	l.proxy.serve(l.node, l.target, w, l.request(w, call))
	w.finish()
}

// request returns the request that a call would be without a pipeline.
func (l *pipeline) request(w *replier, call pipelinedCall) *http.Request {
	r := l.upgrade.Clone(w.ctx)
	r.Method, r.URL.Path = http.MethodPost, call.Procedure
	r.Header.Del("Upgrade")
	contentType, encoding, body := "application/", "proto", []byte(call.Request)
	if l.json {
		if encoding = "json"; len(body) == 0 {
			body = []byte("{}")
		}
	}
	if w.streams {
		contentType += "connect+"
		body = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)
	}
	r.Header.Set("Content-Type", contentType+encoding)
	if call.TimeoutMs > 0 {
		r.Header.Set("Connect-Timeout-Ms", fmt.Sprint(call.TimeoutMs))
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	return r
}
