package etcd_test

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/rpc/etcd"
)

// A range above the limit is rejected, never cut short. Pages and keys of it can be read.
func TestRangeAboveTheMemoryLimit(t *testing.T) {
	s := newSite(t)
	conn := s.also(etcd.Config{RangeBytes: 1000})
	for i := range 10 {
		write(t, conn, fmt.Sprint("k", i), strings.Repeat("v", 200), 0)
	}
	for _, test := range []struct {
		req  *pb.RangeRequest
		keys int // 0: rejected
	}{
		{&pb.RangeRequest{}, 0},
		{&pb.RangeRequest{Limit: 5}, 0},
		{&pb.RangeRequest{SortOrder: pb.RangeRequest_DESCEND}, 0},
		{&pb.RangeRequest{Limit: 4}, 4},
		{&pb.RangeRequest{Limit: 3, SortTarget: pb.RangeRequest_MOD}, 3},
		{&pb.RangeRequest{KeysOnly: true}, 10},
	} {
		test.req.Key, test.req.RangeEnd = []byte("k"), []byte("l")
		res, err := pb.NewKVClient(conn).Range(within(t), test.req)
		if rejected := status.Code(err) == codes.ResourceExhausted; rejected != (test.keys == 0) ||
			!rejected && (len(res.GetKvs()) != test.keys || res.GetCount() != 10) {
			t.Errorf("%v: %d of %d keys, %v", test.req, len(res.GetKvs()), res.GetCount(), err)
		}
	}
}

// The events of a revision that is read in parts also reach a client that asks for JSON over Connect.
func TestLargeRevisionAsJSON(t *testing.T) {
	const keys = 4
	s := newSite(t)
	for i := range keys {
		write(t, s.native, fmt.Sprint("k", i), strings.Repeat("v", 1<<20), 0)
	}
	encode := base64.StdEncoding.EncodeToString
	message := fmt.Sprintf(`{"create_request":{"key":%q,"range_end":%q,"start_revision":"%d","prev_kv":true}}`,
		encode([]byte("k")), encode([]byte("l")), remove(t, s.native, "k", "l"))
	body := string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))) + message
	req, err := http.NewRequestWithContext(within(t), http.MethodPost, s.plain+pb.Watch_Watch_FullMethodName, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/connect+json")
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	res, err := transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	var response []byte
	for range 2 { // the first one confirms the watch
		var frame [5]byte
		if _, err := io.ReadFull(res.Body, frame[:]); err != nil {
			t.Fatal(res.Status, err)
		}
		response = make([]byte, binary.BigEndian.Uint32(frame[1:]))
		if _, err := io.ReadFull(res.Body, response); err != nil {
			t.Fatal(res.Status, err)
		}
	}
	if deletes := strings.Count(string(response), `"DELETE"`); deletes != keys {
		t.Errorf("%d deletes in %.200s", deletes, response)
	}
}

// Concurrent lists reuse each other's buffers, with and without compression.
func TestConcurrentLongRanges(t *testing.T) {
	const keys = 40
	conn := newSite(t).also(etcd.Config{})
	value := func(i int) string { return strings.Repeat(fmt.Sprint(i, " "), 4000) }
	for i := range keys {
		write(t, conn, fmt.Sprintf("k%02d", i), value(i), 0)
	}
	var lists sync.WaitGroup
	for from := range 8 {
		lists.Go(func() {
			compressor := grpc.UseCompressor([]string{"", "gzip"}[from%2])
			for range 10 {
				res, err := pb.NewKVClient(conn).Range(within(t), &pb.RangeRequest{Key: fmt.Appendf(nil, "k%02d", from), RangeEnd: []byte("l")}, compressor)
				if err != nil || len(res.GetKvs()) != keys-from || res.GetHeader().GetRevision() == 0 {
					t.Errorf("a list from key %d has %d keys and header %v: %v", from, len(res.GetKvs()), res.GetHeader(), err)
					return
				}
				for i, kv := range res.GetKvs() {
					if string(kv.GetValue()) != value(from+i) {
						t.Errorf("key %s has the wrong value", kv.GetKey())
					}
				}
			}
		})
	}
	lists.Wait()
}
