package rpc_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/net/wire"
)

type jsonReply struct {
	CallID   int
	Response map[string]any
	More     bool
	Cost     int
	Error    *struct {
		Code    int
		Message string
		Info    struct{ Reason string }
	}
}

// jsonPipe is a pipeline whose messages are JSON.
type jsonPipe struct {
	t       *testing.T
	conn    *wire.Conn
	replies map[int][]jsonReply
}

type jsonResponse struct {
	Replies []jsonReply
	Ended   *struct{ Message string }
}

func (s *site) jsonPipe() *jsonPipe {
	conn, in, res := s.ask(words("GET", "HTTP/1.1", "Connection: Upgrade", "Upgrade: conclave-pipeline-json"))
	if res.StatusCode != http.StatusSwitchingProtocols || res.Header.Get("Upgrade") != "conclave-pipeline-json" {
		s.t.Fatalf("the node answers %s with %v", res.Status, res.Header)
	}
	p := &jsonPipe{s.t, wire.NewConn(conn, in, 64<<20, patience), map[int][]jsonReply{}}
	p.receive()
	return p
}

func (p *jsonPipe) send(calls string, args ...any) {
	message := wire.Encoded(fmt.Sprintf(`{"calls":[`+calls+`]}`, args...))
	testkit.Must(p.t, p.conn.Send(&message))
}

func (p *jsonPipe) receive() (response jsonResponse) {
	var message wire.Encoded
	testkit.Must(p.t, p.conn.Receive(&message))
	testkit.Must(p.t, json.Unmarshal(message, &response))
	for _, reply := range response.Replies {
		p.replies[reply.CallID] = append(p.replies[reply.CallID], reply)
	}
	return response
}

func (p *jsonPipe) next(id int) jsonReply {
	for len(p.replies[id]) == 0 {
		p.receive()
	}
	reply := p.replies[id][0]
	p.replies[id] = p.replies[id][1:]
	return reply
}

// A call that is wrong fails alone. A message that is not JSON ends the pipeline.
func TestPipelineInJSON(t *testing.T) {
	p := newSite(t).jsonPipe()
	p.send(`{"callId":1,"procedure":"/conclave.v1.KVService/Put","request":{"key":"k","value":{"text":"a, \" b"}}},
		{"callId":2,"procedure":"/conclave.v1.KVService/Put","request":{"key":"k","gaurds":[]}},
		{"callId":3,"procedure":"/conclave.v1.KVService/Fly","request":{}},
		{"callId":4,"procedure":"/conclave.v1.NamespaceService/ListNamespaces"},
		{"callId":5,"procedure":"/conclave.v1.LeaseService/WatchLease","request":{"leaseId":"1","presence":{"id":"1"}}}`)
	if put, list := p.next(1), p.next(4); put.Response["revision"] == nil || list.Response["namespaces"] == nil {
		t.Errorf("the put got %+v, and the list %+v", put, list)
	}
	for id, want := range map[int]string{2: "gaurds", 3: "does not support", 5: "presence stream"} {
		if failure := p.next(id).Error; failure == nil || !strings.Contains(failure.Message, want) {
			t.Errorf("call %d got %+v, want an error with %q", id, failure, want)
		}
	}
	p.send(`{"callId":6,"procedure":"/conclave.v1.KVService/Get","request":{"key":"k"}}`)
	if got := fmt.Sprint(p.next(6).Response); !strings.Contains(got, `a, " b`) {
		t.Errorf("the get returned %s", got)
	}
	p.send(`{"callId":`)
	if ended := p.receive().Ended; ended == nil || !strings.Contains(ended.Message, "JSON") {
		t.Errorf("the pipeline ended with %+v", ended)
	}
}

// A stream that is not read pauses, delays no other, and misses nothing.
func TestPipelinePausesASlowStream(t *testing.T) {
	const slow, fast, puts = 1, 2, 20
	s := newSite(t)
	p := s.jsonPipe()
	for _, id := range []int{slow, fast} {
		p.send(`{"callId":%d,"procedure":"/conclave.v1.WatchService/Watch","request":{"span":{"key":"k"}}}`, id)
		if first := p.next(id); !first.More {
			t.Fatalf("the watch began with %+v", first)
		}
	}
	events := func(id int) int {
		reply := p.next(id)
		p.send(`{"callId":%d,"done":%d}`, id, reply.Cost)
		return len(reply.Response["events"].([]any))
	}
	for range puts {
		s.ok("KVService/Put", fmt.Sprintf(`{"key":"k","value":{"text":%q}}`, strings.Repeat("v", 100_000)))
		if got := events(fast); got != 1 {
			t.Fatalf("the fast watch got %d events for a put", got)
		}
	}
	if got := len(p.replies[slow]); got != 3 {
		t.Errorf("the slow watch was sent %d messages of 100 kB, want 3", got)
	}
	for got := 0; got < puts; {
		got += events(slow)
	}
	p.send(`{"callId":%d,"cancel":true}`, slow)
	if last := p.next(slow); last.More || last.Error == nil {
		t.Errorf("the canceled watch ended with %+v", last)
	}
}
