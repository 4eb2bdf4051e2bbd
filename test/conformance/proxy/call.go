package proxy

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// envelopeBytes is the size of the flag and the length before each message of a stream.
const envelopeBytes = 5

// Call is one request. Only its handler may call the methods that respond.
type Call struct {
	Node int
	// Method is the name without the service.
	Method string
	// Request is nil if it cannot be decoded.
	Request proto.Message
	Arrived time.Time

	proxy    *Proxy
	target   string
	w        http.ResponseWriter
	r        *http.Request
	body     []byte
	method   protoreflect.MethodDescriptor
	ctx      context.Context
	cancel   context.CancelFunc
	messages atomic.Int32
}

func newCall(p *Proxy, node int, target string, w http.ResponseWriter, r *http.Request) (*Call, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	c := &Call{Node: node, Method: path.Base(r.URL.Path), Arrived: time.Now(), proxy: p, target: target, w: w, r: r, body: body}
	c.ctx, c.cancel = context.WithCancel(r.Context())
	found, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(r.URL.Path[1:], "/", ".")))
	if c.method, _ = found.(protoreflect.MethodDescriptor); c.method != nil {
		if c.streams() && len(body) >= envelopeBytes {
			body = body[envelopeBytes:]
		}
		c.Request = c.decode(c.method.Input(), body)
	}
	return c, nil
}

func (c *Call) streams() bool { return c.method != nil && c.method.IsStreamingServer() }

func (c *Call) isJSON() bool { return strings.Contains(c.r.Header.Get("Content-Type"), "json") }

func (c *Call) decode(as protoreflect.MessageDescriptor, data []byte) proto.Message {
	kind, err := protoregistry.GlobalTypes.FindMessageByName(as.FullName())
	if err != nil {
		return nil
	}
	m, unmarshal := kind.New().Interface(), proto.Unmarshal
	if c.isJSON() {
		unmarshal = protojson.Unmarshal
	}
	if unmarshal(data, m) != nil {
		return nil
	}
	return m
}

func (c *Call) encode(m proto.Message) []byte {
	marshal := proto.Marshal
	if c.isJSON() {
		marshal = protojson.Marshal
	}
	data, err := marshal(m)
	if err != nil {
		panic(err)
	}
	return data
}

// Messages returns how many messages of a stream the client has been sent.
func (c *Call) Messages() int { return int(c.messages.Load()) }

// Abort breaks the connection without a response. It does not return.
func (c *Call) Abort() { panic(http.ErrAbortHandler) }

// Hang never responds. It does not return.
func (c *Call) Hang() {
	<-c.ctx.Done()
	c.Abort()
}

func (c *Call) hangIfFrozen() {
	c.proxy.mu.Lock()
	frozen := c.proxy.frozen[c.Node]
	c.proxy.mu.Unlock()
	if frozen {
		c.Hang()
	}
}

func (c *Call) send(ctx context.Context) *http.Response {
	req, err := http.NewRequestWithContext(ctx, c.r.Method, c.target+c.r.URL.RequestURI(), bytes.NewReader(c.body))
	if err != nil {
		panic(err)
	}
	req.Header = c.r.Header.Clone()
	for _, name := range []string{"Accept-Encoding", "Connect-Accept-Encoding", "Connection"} {
		req.Header.Del(name)
	}
	res, err := c.proxy.upstream.RoundTrip(req)
	c.check(err)
	return res
}

func (c *Call) check(err error) {
	if err != nil {
		c.hangIfFrozen()
		c.Abort()
	}
}

// Pass forwards the request, and returns its response.
func (c *Call) Pass() {
	if c.streams() {
		c.PassMessages(-1)
	} else {
		c.Reply(c.fetch(c.ctx))
	}
}

// PassMessages is Pass for a stream that breaks after n messages.
func (c *Call) PassMessages(n int) { c.passMessages(n, nil, c.Abort) }

// HangAfter is Pass for a stream that stays open and silent after n messages.
func (c *Call) HangAfter(n int) { c.passMessages(n, nil, c.Hang) }

// PassChanged is Pass for a stream whose messages are modified.
func (c *Call) PassChanged(change func(proto.Message)) { c.passMessages(-1, change, c.Abort) }

func (c *Call) passMessages(n int, change func(proto.Message), then func()) {
	res := c.send(c.ctx)
	defer res.Body.Close()
	c.hangIfFrozen()
	maps.Copy(c.w.Header(), res.Header)
	if c.w.WriteHeader(res.StatusCode); res.StatusCode != http.StatusOK {
		_, err := io.Copy(c.w, res.Body)
		c.check(err)
		return
	}
	for ; n != 0; n-- {
		envelope := make([]byte, envelopeBytes)
		_, err := io.ReadFull(res.Body, envelope)
		if err == io.EOF {
			return
		}
		c.check(err)
		message := make([]byte, binary.BigEndian.Uint32(envelope[1:]))
		_, err = io.ReadFull(res.Body, message)
		c.check(err)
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

// Response is a node's response to a unary call.
type Response struct {
	// Message is nil for an error. Reply sends it with any changes.
	Message proto.Message

	status int
	header http.Header
	body   []byte
}

// Fetch forwards a unary request, even if the client has hung up, and returns the response.
func (c *Call) Fetch() *Response { return c.fetch(c.proxy.ctx) }

func (c *Call) fetch(ctx context.Context) *Response {
	res := c.send(ctx)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	c.check(err)
	out := &Response{status: res.StatusCode, header: res.Header, body: body}
	if res.StatusCode == http.StatusOK && c.method != nil {
		out.Message = c.decode(c.method.Output(), body)
	}
	return out
}

// Reply sends a response.
func (c *Call) Reply(res *Response) {
	c.hangIfFrozen()
	body := res.body
	if res.Message != nil {
		body = c.encode(res.Message)
	}
	maps.Copy(c.w.Header(), res.header)
	c.w.Header().Del("Content-Length")
	c.w.WriteHeader(res.status)
	_, err := c.w.Write(body)
	c.check(err)
}

// Reject responds with an error of the API, and does not forward the request.
func (c *Call) Reject(code connect.Code, info *conclavev1.ErrorInfo) {
	rejection := connect.NewError(code, errors.New("injected by the proxy: "+info.GetReason().String()))
	detail, err := connect.NewErrorDetail(info)
	if err != nil {
		panic(err)
	}
	rejection.AddDetail(detail)
	c.check(connect.NewErrorWriter().Write(c.w, c.r, rejection))
}

// BadGateway responds as a load balancer without a backend does.
func (c *Call) BadGateway() {
	c.w.Header().Set("Content-Type", "text/html")
	c.w.WriteHeader(http.StatusBadGateway)
	_, err := io.WriteString(c.w, "<html><h1>502 Bad Gateway</h1></html>")
	c.check(err)
}
