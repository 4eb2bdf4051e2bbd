package proxy

import (
	"context"
	"encoding/binary"
	"errors"
	"net/http"

	"google.golang.org/protobuf/proto"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

// serveWatches ends a stream of WatchMany as a pipeline whose calls are all watches. It does not return.
func (p *Proxy) serveWatches(node int, target string, w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer context.AfterFunc(p.ctx, cancel)()
	l := &pipeline{proxy: p, node: node, target: target, upgrade: r, window: watchWindow, close: cancel}
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	l.write = func(response *conclavev1.PipelineResponse) error {
		if ctx.Err() != nil {
			return ctx.Err() // w may be gone
		}
		message := value(proto.Marshal(newsOf(response)))
		_, err := w.Write(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...))
		return errors.Join(err, http.NewResponseController(w).Flush())
	}
	p.pipelines.Store(l, nil)
	defer p.pipelines.Delete(l)
	if !p.isFrozen(node) {
		l.send(&conclavev1.PipelineResponse{})
	}
	go l.acceptWatches(ctx)
	<-ctx.Done()
	l.sending.Lock() // until a write in progress has ended
	defer l.sending.Unlock()
	panic(http.ErrAbortHandler)
}

func (l *pipeline) acceptWatches(ctx context.Context) {
	defer l.close()
	for {
		_, message, err := readMessage(l.upgrade.Body)
		if err != nil {
			return
		}
		var request conclavev1.WatchManyRequest
		must(proto.Unmarshal(message, &request))
		for _, c := range request.GetCalls() {
			l.accept(ctx, pipelinedCall{
				CallID: c.GetWatchId(), Procedure: conclavev1connect.WatchServiceWatchProcedure,
				Request: value(proto.Marshal(c.GetWatch())), Cancel: c.GetCancel(), Done: c.GetDone(),
			})
		}
	}
}

func newsOf(response *conclavev1.PipelineResponse) *conclavev1.WatchManyResponse {
	out := &conclavev1.WatchManyResponse{LeaderUrls: response.GetLeaderUrls()}
	for _, r := range response.GetReplies() {
		out.News = append(out.News, &conclavev1.WatchNews{WatchIds: []uint64{r.GetCallId()}, Response: r.GetResponse(), Error: r.GetError(), Cost: r.GetCost()})
	}
	return out
}
