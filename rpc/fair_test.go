package rpc_test

import (
	"context"
	"sync"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// While the pipelines of one namespace exceed the node's limit on calls, another's is never rejected.
func TestQuietPipelineBesideFlood(t *testing.T) {
	testtier.Slow(t)
	s := serveWithin(t, newSite(t).node, smallBudget())
	s.ok("NamespaceService/CreateNamespace", `{"name":"quiet"}`)
	stream := s.upgraded().stream
	var quiet sync.WaitGroup
	defer quiet.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	quiet.Go(func() {
		for id := uint64(1); ctx.Err() == nil; id++ {
			put := call(id, conclavev1.Procedure_PROCEDURE_KV_PUT, &conclavev1.PutRequest{Namespace: "quiet", Key: "k"})
			if err := stream.Send(&conclavev1.PipelineRequest{Calls: []*conclavev1.Call{put}}); err != nil {
				t.Error(err)
				return
			}
			response, err := stream.Receive()
			if replies := response.GetReplies(); err != nil || len(replies) != 1 || replies[0].GetError() != nil {
				t.Errorf("put %d: %v, %v", id, response, err)
				return
			}
		}
	})
	var f flood
	var clients sync.WaitGroup
	for client := range floodClients {
		stream := s.upgraded().stream
		clients.Go(func() { f.run(stream, client) })
	}
	if clients.Wait(); len(f.refused) == 0 {
		t.Error("the flood did not reach the limit")
	}
}
