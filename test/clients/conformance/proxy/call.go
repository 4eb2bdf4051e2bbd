package proxy

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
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
	relay    atomic.Pointer[relay]
	// unauthenticated is set if the node has rejected the credentials.
	unauthenticated atomic.Bool
}

func newCall(p *Proxy, node int, target string, w http.ResponseWriter, r *http.Request) (*Call, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	c := &Call{Node: node, Method: path.Base(r.URL.Path), Arrived: time.Now(), proxy: p, target: target, w: w, r: r, body: body}
	c.ctx, c.cancel = context.WithCancel(r.Context())
	if c.method = methodOf(r.URL.Path); c.method != nil {
		if c.streams() && len(body) >= envelopeBytes {
			body = body[envelopeBytes:]
		}
		c.Request = c.decode(c.method.Input(), body)
	}
	return c, nil
}

func (c *Call) streams() bool { return c.method != nil && c.method.IsStreamingServer() }

// KeepsAlive reports whether the client may reuse the call's HTTP/1.1 connection.
func (c *Call) KeepsAlive() bool { return c.r.ProtoMajor == 1 && !c.r.Close }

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

// Connection identifies the client's connection.
func (c *Call) Connection() string {
	return fmt.Sprint(c.r.RemoteAddr, " to ", c.Node)
}

// Open reports whether the client's end of the call is open.
func (c *Call) Open() bool { return c.ctx.Err() == nil }

// Cut closes both ends of the call.
func (c *Call) Cut() { c.cancel() }

// Redirect selects the URL of the node that the request is forwarded to, as a load balancer does.
func (c *Call) Redirect(target string) { c.target = target }

// Rewrite replaces the request that is forwarded.
func (c *Call) Rewrite(request proto.Message) {
	if c.body = c.encode(request); c.streams() {
		c.body = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(c.body))), c.body...)
	}
}

// Abort breaks the connection without a response. It does not return.
func (c *Call) Abort() { panic(http.ErrAbortHandler) }

// Hang never responds. It does not return.
func (c *Call) Hang() {
	<-c.ctx.Done()
	c.Abort()
}

func (c *Call) hangIfFrozen() {
	if c.proxy.isFrozen(c.Node) {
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
	c.unauthenticated.Store(res.StatusCode == http.StatusUnauthorized)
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

// Response is a node's response to a unary call.
type Response struct {
	// Message is nil for an error. Reply sends it with any changes.
	Message proto.Message

	status int
	header http.Header
	body   []byte
}

// Unauthenticated reports whether the node has rejected the credentials, and so has not executed the call.
func (r *Response) Unauthenticated() bool { return r.status == http.StatusUnauthorized }

// NameLeader makes the response name the node at a URL as the leader.
func (r *Response) NameLeader(url string) { r.header.Set("Conclave-Leader", url) }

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

// Misdirected responds as a node does that does not accept the host name.
func (c *Call) Misdirected() {
	http.Error(c.w, "injected by the proxy", http.StatusMisdirectedRequest)
}

// BadGateway responds as a load balancer without a backend does.
func (c *Call) BadGateway() {
	c.w.Header().Set("Content-Type", "text/html")
	c.w.WriteHeader(http.StatusBadGateway)
	_, err := io.WriteString(c.w, "<html><h1>502 Bad Gateway</h1></html>")
	c.check(err)
}
