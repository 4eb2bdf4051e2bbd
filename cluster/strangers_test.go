package cluster_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// Idle connections of strangers to the peer ports displace each other, while the nodes
// keep their connections to each other.
func TestStrangersLeavePeersAlone(t *testing.T) {
	testtier.Full(t)
	wires := newNetwork()
	r := newRig(t, 3, wires.configure)
	for i := range 30 {
		r.nodes[i%3].put("k", fmt.Sprint(i))
	}
	dialed := wires.dialed()
	for i := range 300 {
		for _, n := range r.nodes {
			conn, err := net.Dial("tcp", n.Address)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()
			_ = conn.SetDeadline(time.Now().Add(patience))
			_, _ = fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", n.Address)
			if _, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil {
				t.Fatalf("stranger %d gets no answer: %v", i, err)
			}
		}
	}
	for i := range 30 {
		r.nodes[i%3].put("k", fmt.Sprint(i))
	}
	if again := wires.dialed() - dialed; again != 0 {
		t.Errorf("nodes had to dial %d times more", again)
	}
}

// member sends the ID of the cluster, which every node tells.
type member struct {
	next    http.RoundTripper
	cluster string
}

func (m member) RoundTrip(r *http.Request) (*http.Response, error) {
	r.Header.Set("Conclave-Cluster", m.cluster)
	return m.next.RoundTrip(r)
}

// A command that no replica could apply is not logged: it would stop all of them. Promise S4
func TestStrangersCannotStopReplicas(t *testing.T) {
	r := newRig(t, 1)
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: protocols}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: member{transport, fmt.Sprintf("%016x", r.nodes[0].Status().ClusterID)}}
	peer := peerv1connect.NewPeerServiceClient(client, "http://"+r.nodes[0].Address, connect.WithGRPC())
	newer, err := (&logv1.Command{NamespaceId: namespace, Body: &logv1.Command_Put{Put: &logv1.Put{Key: []byte("k")}}}).MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	newer = append(newer, 0xf8, 0x7f, 1) // field 2047
	for what, command := range map[string][]byte{"bytes": {0xff}, "nothing": nil, "a field of a newer program": newer} {
		stream, err := peer.Propose(within(t))
		if err != nil {
			t.Fatal(err)
		}
		proposal := &peerv1.Proposal{CallId: 1, ShardId: shard, Command: command}
		if err := stream.Send(&peerv1.ProposeRequest{Proposals: []*peerv1.Proposal{proposal}}); err != nil {
			t.Fatal(err)
		}
		for err == nil {
			_, err = stream.Receive()
		}
		if connect.CodeOf(err) != connect.CodeInvalidArgument {
			t.Errorf("%s: %v", what, err)
		}
		_ = stream.CloseRequest()
		_ = stream.CloseResponse()
	}
	r.nodes[0].put("k", "still here")
}

// dialed is how many connections were made.
func (w *network) dialed() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.conns)
}
