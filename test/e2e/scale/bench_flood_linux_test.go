package scale

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/cluster/leader"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

const (
	floodStreams = 4
	floodCalls   = 500 // per message
)

// floodSizes are numbers of puts in progress. The larger one is more than a leader's queue holds, and
// more than a node with 512 MiB admits.
var floodSizes = []int{2_000, 80_000}

// BenchmarkQuietTenant measures the latency of a quiet tenant's puts beside a flood in the same
// shard and through the same node. The unit is the mean time in which the flood commits one full log entry.
// Its clients do not retry, so any rejection fails it.
func BenchmarkQuietTenant(b *testing.B) {
	nodes, api := placeOpen(b, 4, &conclavev1.SetPlacementRequest{Replicas: 3, Balance: new(false)}, "--data-shards", "1", "--memory-limit", "512MiB")
	if _, err := nodes[0].dial(b, "default").CreateNamespace(b.Context(), "flood"); err != nil {
		b.Fatal(err)
	}
	for _, size := range floodSizes {
		for _, role := range []string{"leader", "follower", "no-replica"} {
			b.Run(fmt.Sprintf("flood=%d/%s", size, role), func(b *testing.B) {
				leading, outside := leaderAndOutsider(b, nodes, api)
				follower := nodes[slices.IndexFunc(nodes, func(n openNode) bool { return n != leading && n != outside })]
				besideFlood(b, map[string]openNode{"leader": leading, "follower": follower, "no-replica": outside}[role], size)
			})
		}
	}
}

func besideFlood(b *testing.B, n openNode, size int) {
	var f flood
	var flooding, quiet sync.WaitGroup
	defer flooding.Wait()
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	puts := map[string]func() error{"pipelined": n.pipelinedPut(ctx, b), "native": n.nativePut(b), "etcd": n.etcdPut(b)}
	for range floodStreams {
		stream := n.openPipeline(ctx, b)
		flooding.Go(func() { f.run(ctx, b, stream, size/floodStreams/floodCalls) })
	}
	pause.For(ctx, 2*time.Second) // the backlog builds up

	measuring, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	began, before, latencies := time.Now(), f.accepted.Load(), make(map[string]*[]time.Duration)
	for name, put := range puts {
		took := new([]time.Duration)
		latencies[name] = took
		quiet.Go(func() {
			var err error
			if *took, err = sortedLatencies(measuring, put); err != nil {
				b.Errorf("a quiet %s put: %v", name, err)
			}
		})
	}
	if quiet.Wait(); b.Failed() {
		return
	}
	perEntry := time.Since(began).Seconds() * leader.MaxBatchOps / float64(f.accepted.Load()-before)
	for name, took := range latencies {
		for _, percent := range []int{50, 99} {
			b.ReportMetric((*took)[len(*took)*percent/100].Seconds()/perEntry, fmt.Sprintf("%s-p%d-entries", name, percent))
		}
	}
	b.ReportMetric(perEntry*1000, "ms/entry")
	b.ReportMetric(f.entryTime(began, 99).Seconds()/perEntry, "p99-of-one-entry")
	b.ReportMetric(float64(f.rejected.Load()), "flood-rejections")
}

// sortedLatencies repeats a call until ctx is done or the call fails.
func sortedLatencies(ctx context.Context, call func() error) ([]time.Duration, error) {
	var took []time.Duration
	for more := true; more; more = pause.For(ctx, 5*time.Millisecond) {
		began := time.Now()
		if err := call(); err != nil {
			return nil, err
		}
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	return took, nil
}

// flood counts the puts of the namespace "flood". It uses the SDK's protocol directly, because 80,000
// goroutines would delay the quiet clients in this process.
type flood struct {
	accepted, rejected atomic.Int64

	mu sync.Mutex
	// entries has the times at which another full entry's worth had been accepted.
	entries []time.Time
}

// entryTime returns a percentile of the time per full entry, since a moment.
func (f *flood) entryTime(since time.Time, percent int) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	var took []time.Duration
	for i, at := range f.entries[1:] {
		if at.After(since) {
			took = append(took, at.Sub(f.entries[i]))
		}
	}
	slices.Sort(took)
	return took[len(took)*percent/100]
}

// run keeps a number of messages in progress until ctx is done. It pauses after rejections, as the SDK does.
func (f *flood) run(ctx context.Context, b *testing.B, stream *pipelineStream, messages int) {
	due := make(chan struct{}, messages)
	for range messages {
		due <- struct{}{}
	}
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() { sendFlood(ctx, b, stream, due) })
	for answered, wait := 0, time.Duration(0); ; {
		response, err := stream.Receive()
		if err != nil {
			if ctx.Err() == nil {
				b.Errorf("the flood's stream: %v", err)
			}
			return
		}
		for _, reply := range response.GetReplies() {
			if failure := reply.GetError(); failure == nil {
				if f.accepted.Add(1)%leader.MaxBatchOps == 0 {
					f.mu.Lock()
					f.entries = append(f.entries, time.Now())
					f.mu.Unlock()
				}
			} else if failure.GetInfo().GetReason() == conclavev1.ErrorReason_ERROR_REASON_OVERLOADED {
				f.rejected.Add(1)
				wait = failure.GetInfo().GetRetryAfter().AsDuration()
			} // on a slow machine, the rest of the backlog times out
			if answered++; answered%floodCalls == 0 {
				time.AfterFunc(wait, func() { due <- struct{}{} })
				wait = 0
			}
		}
	}
}

// sendFlood sends a message for each value of due.
func sendFlood(ctx context.Context, b *testing.B, stream *pipelineStream, due <-chan struct{}) {
	message := &conclavev1.PipelineRequest{}
	for i := range floodCalls {
		message.Calls = append(message.Calls, putCall(b, "flood", fmt.Sprint("key", i)))
	}
	for id := uint64(0); ; {
		select {
		case <-due:
		case <-ctx.Done():
			return
		}
		for _, call := range message.GetCalls() {
			id++
			call.CallId = id
		}
		if stream.Send(message) != nil {
			return // Receive reports it
		}
	}
}

type pipelineStream = connect.BidiStreamForClientSimple[conclavev1.PipelineRequest, conclavev1.PipelineResponse]

// openPipeline opens a stream on a connection of its own, which ends with ctx.
func (n openNode) openPipeline(ctx context.Context, b *testing.B) *pipelineStream {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	b.Cleanup(transport.CloseIdleConnections)
	stream, err := conclavev1connect.NewPipelineServiceClient(&http.Client{Transport: transport}, n.ClientURL).Pipeline(ctx)
	if err == nil {
		_, err = stream.Receive() // the greeting
	}
	if err != nil {
		b.Fatal(err)
	}
	context.AfterFunc(ctx, func() { _ = stream.CloseRequest() }) // or Receive would not return
	return stream
}

func smallPut(namespace, key string) *conclavev1.PutRequest {
	return &conclavev1.PutRequest{Namespace: namespace, Key: key, Value: &conclavev1.Value{Kind: &conclavev1.Value_Bytes{Bytes: make([]byte, 100)}}}
}

func putCall(b *testing.B, namespace, key string) *conclavev1.Call {
	request, err := proto.Marshal(smallPut(namespace, key))
	if err != nil {
		b.Error(err)
	}
	return &conclavev1.Call{Procedure: conclavev1.Procedure_PROCEDURE_KV_PUT, Request: request}
}

// pipelinedPut, nativePut and etcdPut return functions that write a key of the default namespace once.
func (n openNode) pipelinedPut(ctx context.Context, b *testing.B) func() error {
	stream, call := n.openPipeline(ctx, b), putCall(b, "default", "pipelined")
	return func() error {
		call.CallId++
		if err := stream.Send(&conclavev1.PipelineRequest{Calls: []*conclavev1.Call{call}}); err != nil {
			return err
		}
		response, err := stream.Receive()
		if replies := response.GetReplies(); err == nil && (len(replies) != 1 || replies[0].GetError() != nil) {
			return errors.New(response.String())
		}
		return err
	}
}

func (n openNode) nativePut(b *testing.B) func() error {
	kv := conclavev1connect.NewKVServiceClient(http.DefaultClient, n.ClientURL)
	return func() error {
		_, err := kv.Put(b.Context(), smallPut("default", "native"))
		return err
	}
}

func (n openNode) etcdPut(b *testing.B) func() error {
	conn, err := grpc.NewClient(strings.TrimPrefix(n.ClientURL, "http://"), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close() })
	return func() error {
		_, err := pb.NewKVClient(conn).Put(b.Context(), &pb.PutRequest{Key: []byte("etcd"), Value: make([]byte, 100)})
		return err
	}
}
