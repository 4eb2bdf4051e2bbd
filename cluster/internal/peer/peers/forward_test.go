package peers

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// fakePeer is a peer whose Propose is set by the test.
type fakePeer struct {
	peerv1connect.UnimplementedPeerServiceHandler
	propose func(*connect.BidiStream[peerv1.ProposeRequest, peerv1.ProposeResponse]) error
}

func (f *fakePeer) Propose(_ context.Context, s *connect.BidiStream[peerv1.ProposeRequest, peerv1.ProposeResponse]) error {
	return f.propose(s)
}

// newForwarderTo runs a forwarder to a server that serves f.
func newForwarderTo(t *testing.T, f *fakePeer) *forwarder {
	t.Helper()
	_, handler := peerv1connect.NewPeerServiceHandler(f)
	server := httptest.NewUnstartedServer(handler)
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	client := NewClient(Network{Dial: DialTCP}, catalog.New(catalog.Options{Identity: datadir.Identity{ClusterID: 1, Name: "a"}}), "")
	url := server.URL
	if f.propose == nil {
		server.Close() // nobody there
	}
	forwarder := newForwarder(func() peerv1connect.PeerServiceClient { return client.service(url) })
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { forwarder.run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
		client.Close()
		server.Close()
	})
	return forwarder
}

// answerWith greets and sends the outcomes of each message in reverse order.
func answerWith(outcome func(*peerv1.Proposal) *peerv1.Outcome) *fakePeer {
	return &fakePeer{propose: func(s *connect.BidiStream[peerv1.ProposeRequest, peerv1.ProposeResponse]) error {
		if err := s.Send(&peerv1.ProposeResponse{}); err != nil {
			return err
		}
		for {
			request, err := s.Receive()
			if err != nil {
				return err
			}
			answer := &peerv1.ProposeResponse{}
			for _, p := range request.GetProposals() {
				answer.Outcomes = append([]*peerv1.Outcome{outcome(p)}, answer.Outcomes...)
			}
			if err := s.Send(answer); err != nil {
				return err
			}
		}
	}}
}

// forward has the peer propose one repeatable command.
func forward(f *forwarder, command []byte, lost <-chan struct{}) (*logv1.Result, error) {
	group, err := f.propose(context.Background(), 2, []Proposal{{Command: command, Repeatable: true}}, lost)
	if err != nil {
		return nil, err
	}
	return group.calls[0].result, group.calls[0].err
}

// Answers reach their callers in any order.
func TestForward(t *testing.T) {
	f := newForwarderTo(t, answerWith(func(p *peerv1.Proposal) *peerv1.Outcome {
		result, err := (&logv1.Result{Revision: int64(len(p.GetCommand()))}).MarshalVT()
		if err != nil {
			t.Error(err)
		}
		return &peerv1.Outcome{CallId: p.GetCallId(), Status: peerv1.Outcome_STATUS_OK, Result: result}
	}))
	var callers sync.WaitGroup
	for i := range 200 {
		callers.Go(func() {
			result, err := forward(f, make([]byte, i), nil)
			if err != nil || result.GetRevision() != int64(i) {
				t.Errorf("call %d: %v, %v", i, result, err)
			}
		})
	}
	callers.Wait()
}

// A peer that stops gets no more commands, and has its answers heard.
func TestForwardToOneThatStops(t *testing.T) {
	f := newForwarderTo(t, &fakePeer{propose: func(s *connect.BidiStream[peerv1.ProposeRequest, peerv1.ProposeResponse]) error {
		if err := s.Send(&peerv1.ProposeResponse{}); err != nil {
			return err
		}
		request, err := s.Receive()
		if err != nil {
			return err
		}
		for range 2 {
			if err := s.Send(&peerv1.ProposeResponse{Stopping: true}); err != nil {
				return err
			}
		}
		if _, err := s.Receive(); !errors.Is(err, io.EOF) {
			t.Errorf("the stream goes on: %v", err)
		}
		return s.Send(&peerv1.ProposeResponse{Outcomes: []*peerv1.Outcome{
			{CallId: request.GetProposals()[0].GetCallId(), Status: peerv1.Outcome_STATUS_NOT_LEADER},
		}})
	}})
	if _, err := forward(f, []byte("command"), nil); !errors.Is(err, leader.ErrNotApplied) {
		t.Errorf("error %v, want %v", err, leader.ErrNotApplied)
	}
}

// A caller that stops waiting gets ErrOutcomeUnknown.
func TestForwardGiveUp(t *testing.T) {
	arrived, hold := make(chan struct{}), make(chan struct{})
	t.Cleanup(func() { close(hold) })
	f := newForwarderTo(t, answerWith(func(*peerv1.Proposal) *peerv1.Outcome {
		close(arrived)
		<-hold
		return &peerv1.Outcome{}
	}))
	if _, err := forward(f, []byte("command"), arrived); !errors.Is(err, api.ErrOutcomeUnknown) {
		t.Errorf("error %v, want %v", err, api.ErrOutcomeUnknown)
	}
}

// Each error of a peer shows whether a retry is safe.
func TestForwardFailures(t *testing.T) {
	status := func(s peerv1.Outcome_Status) *fakePeer {
		return answerWith(func(p *peerv1.Proposal) *peerv1.Outcome {
			return &peerv1.Outcome{CallId: p.GetCallId(), Status: s}
		})
	}
	for _, c := range []struct {
		name string
		peer *fakePeer
		want error
	}{
		{"not the leader", status(peerv1.Outcome_STATUS_NOT_LEADER), leader.ErrNotApplied},
		{"overloaded", status(peerv1.Outcome_STATUS_OVERLOADED), api.ErrOverloaded},
		{"unknown to the peer", status(peerv1.Outcome_STATUS_UNKNOWN), api.ErrOutcomeUnknown},
		{"nobody there", &fakePeer{}, leader.ErrNotApplied},
		{"gone before it greets", &fakePeer{propose: func(
			*connect.BidiStream[peerv1.ProposeRequest, peerv1.ProposeResponse],
		) error {
			return errors.New("no")
		}}, leader.ErrNotApplied},
		{"gone with the command", &fakePeer{propose: func(
			s *connect.BidiStream[peerv1.ProposeRequest, peerv1.ProposeResponse],
		) error {
			if err := s.Send(&peerv1.ProposeResponse{}); err != nil {
				return err
			}
			_, err := s.Receive()
			return errors.Join(err, errors.New("gone"))
		}}, api.ErrOutcomeUnknown},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newForwarderTo(t, c.peer)
			if _, err := forward(f, []byte("command"), nil); !errors.Is(err, c.want) {
				t.Errorf("error %v, want %v", err, c.want)
			}
			f.stop()
			if _, err := forward(f, nil, nil); !errors.Is(err, api.ErrStopped) {
				t.Errorf("after the stop: %v", err)
			}
		})
	}
}
