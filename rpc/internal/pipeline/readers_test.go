package pipeline

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/budget"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/edge"
)

// asked is a stream with requests, and the cluster that answers them.
type asked struct {
	Cluster
	requests chan *conclavev1.PipelineRequest
	answers  chan int
	// receives is set while somebody receives from the stream.
	receives atomic.Bool
	current  bool
	// readMeanwhile is whether the stream was read while the last question was answered.
	readMeanwhile atomic.Bool
}

func (a *asked) Receive() (*conclavev1.PipelineRequest, error) {
	a.receives.Store(true)
	defer a.receives.Store(false)
	if request := <-a.requests; request != nil {
		return request, nil
	}
	return nil, io.EOF
}

func (a *asked) Send(response *conclavev1.PipelineResponse) error {
	if n := len(response.GetReplies()); n > 0 {
		a.answers <- n
	}
	return nil
}

func (a *asked) Current() bool { return a.current }

func (a *asked) Namespace(context.Context, string) (api.Namespace, error) {
	return api.Namespace{Shard: 2}, nil
}

func (a *asked) QueryAll(_ context.Context, _ uint64, _ api.ReadOptions, queries []*queryv1.Query, answered func(int, *queryv1.Answer)) error {
	<-time.After(time.Millisecond) // until all others wait
	a.readMeanwhile.Store(a.receives.Load())
	for i := range queries {
		answered(i, &queryv1.Answer{})
	}
	return nil
}

// question is a read of a key.
type question struct{}

func (question) Namespace() string { return "default" }
func (question) Query(api.Namespace) *queryv1.Query {
	return &queryv1.Query{Body: &queryv1.Query_GetHead{}}
}
func (question) Local() bool { return false }
func (question) Response(*queryv1.Answer) (proto.Message, error) {
	return &conclavev1.GetResponse{}, nil
}

// A lone read that need not wait is answered by the goroutine that received it. Otherwise
// another one receives meanwhile.
func TestReaderAnswersBriefly(t *testing.T) {
	const get, list = conclavev1.Procedure_PROCEDURE_KV_GET, conclavev1.Procedure_PROCEDURE_KV_RANGE
	read := func([]byte) (Question, error) { return question{}, nil }
	for name, c := range map[string]struct {
		current, readMeanwhile bool
		calls                  []conclavev1.Procedure
	}{
		"a lone one":             {true, false, []conclavev1.Procedure{get}},
		"two together":           {true, true, []conclavev1.Procedure{get, get}},
		"one that may take long": {true, true, []conclavev1.Procedure{list}},
		"other nodes are asked":  {false, true, []conclavev1.Procedure{get}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := &asked{requests: make(chan *conclavev1.PipelineRequest), answers: make(chan int), current: c.current}
				server := New(Config{
					Cluster:    a,
					Procedures: []*Procedure{{Number: get, Question: read, Brief: true}, {Number: list, Question: read}},
					Edge:       edge.New(t.Context(), nil, nil, zerolog.Nop()),
					Budget:     budget.Default(),
				})
				served := make(chan error, 1)
				go func() { served <- server.Serve(t.Context(), a) }()
				for range 3 {
					request := &conclavev1.PipelineRequest{}
					for i, procedure := range c.calls {
						request.Calls = append(request.Calls, &conclavev1.Call{CallId: uint64(i), Procedure: procedure})
					}
					a.requests <- request
					for n := len(c.calls); n > 0; {
						n -= <-a.answers
					}
					if got := a.readMeanwhile.Load(); got != c.readMeanwhile {
						t.Errorf("the stream was read meanwhile: %v", got)
					}
				}
				close(a.requests)
				if err := <-served; err != nil {
					t.Error(err)
				}
			})
		})
	}
}
