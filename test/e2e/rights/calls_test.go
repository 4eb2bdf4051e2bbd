package rights

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// methodOf returns the descriptor of a call such as "conclave.v1.KVService/Put".
func methodOf(call string) protoreflect.MethodDescriptor {
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(call, "/", ".")))
	if err != nil {
		panic(err)
	}
	return found.(protoreflect.MethodDescriptor)
}

// message returns a message of a descriptor's type.
func message(d protoreflect.MessageDescriptor) proto.Message {
	found, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
	if err != nil {
		panic(err)
	}
	return found.New().Interface()
}

// connect makes a call as curl does. Of a stream it takes the first message.
func (s *site) connect(token, call, body string) answer {
	s.t.Helper()
	kind, streams := "application/json", methodOf(call).IsStreamingServer() || methodOf(call).IsStreamingClient()
	if streams {
		kind = "application/connect+json"
		body = string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body)))) + body
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url+"/"+call, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	req.Header.Set("Content-Type", kind)
	if streams {
		req.Header.Set("Connect-Protocol-Version", "1")
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := s.http.Do(req)
	if err != nil {
		s.t.Fatalf("%s: %v", call, err)
	}
	defer func() { _ = res.Body.Close() }()
	if streams && res.StatusCode == http.StatusOK {
		return s.first(call, res.Body)
	}
	text, err := io.ReadAll(res.Body)
	if err != nil {
		s.t.Fatalf("%s: %v", call, err)
	}
	a := answer{body: string(text)}
	if res.StatusCode != http.StatusOK {
		a.code = a.text("code")
	}
	return a
}

// first reads the first message of a stream, or the error that it ends with. A watch begins
// with a message without events, which does not count.
func (s *site) first(call string, stream io.Reader) answer {
	s.t.Helper()
	for {
		a, ended := s.next(call, stream)
		if ended || call != "conclave.v1.WatchService/Watch" || strings.Contains(a.body, "events") {
			return a
		}
	}
}

// next reads a message of a stream.
func (s *site) next(call string, stream io.Reader) (a answer, ended bool) {
	s.t.Helper()
	var head [5]byte
	_, err := io.ReadFull(stream, head[:])
	text := make([]byte, binary.BigEndian.Uint32(head[1:]))
	if err == nil {
		_, err = io.ReadFull(stream, text)
	}
	if err != nil {
		s.t.Fatalf("%s: the stream is broken: %v", call, err)
	}
	a = answer{body: string(text)}
	if ended = head[0]&2 != 0; ended {
		var end struct{ Error struct{ Code string } }
		if err := json.Unmarshal(text, &end); err != nil {
			s.t.Fatalf("%s: %v", call, err)
		}
		a.code = end.Error.Code
	}
	return a, ended
}

// pipe is a pipeline of one caller.
type pipe struct {
	*wire.Conn
	calls uint64
}

// pipeline makes a call over the caller's pipeline.
func (s *site) pipeline(token, call, body string) answer {
	s.t.Helper()
	p := s.pipes[token]
	if p == nil {
		p = s.upgrade(token)
		s.pipes[token] = p
	}
	method := methodOf(call)
	req := message(method.Input())
	if err := protojson.Unmarshal([]byte(body), req); err != nil {
		s.t.Fatalf("%s %s: %v", call, body, err)
	}
	encoded, err := proto.Marshal(req)
	if err != nil {
		s.t.Fatal(err)
	}
	p.calls++
	if err := p.Send(&conclavev1.PipelineRequest{Calls: []*conclavev1.Call{{CallId: p.calls, Procedure: numbers[call], Request: encoded}}}); err != nil {
		s.t.Fatalf("%s: %v", call, err)
	}
	for {
		res := &conclavev1.PipelineResponse{}
		if err := p.Receive(res); err != nil || res.GetEnded() != nil {
			s.t.Fatalf("%s: the pipeline has ended: %v %v", call, err, res.GetEnded())
		}
		for _, reply := range res.GetReplies() {
			if failure := reply.GetError(); failure != nil {
				return answer{code: codes[failure.GetCode()], body: failure.String()}
			}
			out := message(method.Output())
			if err := proto.Unmarshal(reply.GetResponse(), out); err != nil {
				s.t.Fatal(err)
			}
			return answer{body: s.show(out)}
		}
	}
}

// upgrade opens a pipeline.
func (s *site) upgrade(token string) *pipe {
	s.t.Helper()
	conn, err := net.Dial("tcp", address(s.url))
	if err != nil {
		s.t.Fatal(err)
	}
	if s.tls != nil {
		conn = tls.Client(conn, s.tls)
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	words := "GET /conclave.v1.PipelineService/Pipeline HTTP/1.1\r\nHost: conclave\r\nConnection: Upgrade\r\nUpgrade: " + wire.Protocol + "\r\n"
	if token != "" {
		words += "Authorization: Bearer " + token + "\r\n"
	}
	if _, err := io.WriteString(conn, words+"\r\n"); err != nil {
		s.t.Fatal(err)
	}
	in := bufio.NewReader(conn)
	res, err := http.ReadResponse(in, nil)
	if err != nil || res.StatusCode != http.StatusSwitchingProtocols {
		s.t.Fatalf("no pipeline: %v %v", res, err)
	}
	return &pipe{Conn: wire.NewConn(conn, in, 64<<20, patience)}
}

// codes are the names of Connect's codes.
var codes = map[uint32]string{
	1: "canceled", 2: "unknown", 3: "invalid_argument", 4: "deadline_exceeded", 5: "not_found", 6: "already_exists",
	7: "permission_denied", 8: "resource_exhausted", 9: "failed_precondition", 10: "aborted", 11: "out_of_range",
	12: "unimplemented", 13: "internal", 14: "unavailable", 15: "data_loss", 16: "unauthenticated",
}

func (s *site) show(m proto.Message) string {
	s.t.Helper()
	text, err := protojson.Marshal(m)
	if err != nil {
		s.t.Fatal(err)
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, text); err != nil {
		s.t.Fatal(err)
	}
	return compact.String()
}

// dialEtcd has grpc call a port.
func (s *site) dialEtcd(url string) {
	s.t.Helper()
	secured := insecure.NewCredentials()
	if s.tls != nil {
		secured = credentials.NewTLS(s.tls)
	}
	conn, err := grpc.NewClient(address(url), grpc.WithTransportCredentials(secured))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	s.etcd = conn
}

// grpc makes a call of etcd's API on its own port. Of a stream it takes the first message.
func (s *site) grpc(token, call, body string) answer {
	s.t.Helper()
	method := methodOf(call)
	req, res := message(method.Input()), message(method.Output())
	if err := protojson.Unmarshal([]byte(body), req); err != nil {
		s.t.Fatalf("%s %s: %v", call, body, err)
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", token)
	}
	stream, err := s.etcd.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/"+call)
	if err == nil {
		err = stream.SendMsg(req)
	}
	if err == nil && !method.IsStreamingClient() {
		err = stream.CloseSend()
	}
	if err == nil || err == io.EOF {
		err = stream.RecvMsg(res)
	}
	if err != nil {
		return answer{code: codes[uint32(status.Code(err))], body: fmt.Sprint(err)}
	}
	return refusedWatch(answer{body: s.show(res)})
}

// pathOf returns where the JSON gateway has a call of etcd's API, empty if it does not.
func pathOf(method protoreflect.MethodDescriptor) string {
	rule, err := protoregistry.GlobalTypes.FindExtensionByName("google.api.http")
	if err != nil {
		panic(err)
	}
	http := method.Options().ProtoReflect().Get(rule.TypeDescriptor()).Message()
	return http.Get(http.Descriptor().Fields().ByName("post")).String()
}

// gateway makes a call of etcd's JSON API. Of a stream it takes the first message.
func (s *site) gateway(token, call, body string) answer {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	method := methodOf(call)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url+pathOf(method), strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	if token != "" {
		req.Header.Set("Authorization", token)
	}
	res, err := s.http.Do(req)
	if err != nil {
		s.t.Fatalf("%s: %v", call, err)
	}
	defer func() { _ = res.Body.Close() }()
	var told json.RawMessage
	if err := json.NewDecoder(res.Body).Decode(&told); err != nil {
		s.t.Fatalf("%s: %v", call, err)
	}
	var parts struct {
		Code   uint32
		Error  struct{ Code uint32 }
		Result json.RawMessage
	}
	if err := json.Unmarshal(told, &parts); err != nil {
		s.t.Fatalf("%s: %v", call, err)
	}
	if code := cmp.Or(parts.Code, parts.Error.Code); code != 0 || res.StatusCode != http.StatusOK {
		return answer{code: cmp.Or(codes[code], res.Status), body: string(told)}
	}
	if method.IsStreamingServer() {
		told = parts.Result
	}
	out := message(method.Output())
	if err := protojson.Unmarshal(told, out); err != nil {
		s.t.Fatalf("%s: %v: %s", call, err, told)
	}
	return refusedWatch(answer{body: s.show(out)})
}

// refusedWatch gives an answer its code if it is how etcd refuses a watch.
func refusedWatch(a answer) answer {
	if strings.Contains(a.body, "cancelReason") {
		a.code = "canceled"
	}
	return a
}

// address returns the host and port of a URL.
func address(url string) string { return url[strings.Index(url, "://")+3:] }

// read returns the body of a response.
func read(t *testing.T, res *http.Response) string {
	t.Helper()
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}
