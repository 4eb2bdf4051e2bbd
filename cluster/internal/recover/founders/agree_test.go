package founders

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
)

const grace = 5 * time.Second

// network connects founders in memory. It loses a share of the requests and of the responses.
type network struct {
	members []api.Founder
	loss    float64

	mu       sync.Mutex
	founders map[string]*Founder
	logged   []string
}

func newNetwork(size int) *network {
	n := &network{founders: make(map[string]*Founder)}
	for i := range size {
		n.members = append(n.members, api.Founder{Name: fmt.Sprint("n", i+1)})
	}
	return n
}

// add starts the founder of a name, with etcd's data at a revision.
func (n *network) add(name string, revision uint64) *Founder {
	f := New(Record{Name: name, Incarnation: rand.Uint64(), Source: api.Source{
		Digest: fmt.Sprint(revision), Label: fmt.Sprint("revision ", revision), Position: []uint64{revision}, Converted: true, Members: n.members,
	}}, func(Record) error { return nil })
	n.set(name, f)
	return f
}

func (n *network) set(name string, f *Founder) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.founders[name] = f
}

func (n *network) call(ctx context.Context, to api.Founder, req Request) (Response, error) {
	pause.For(ctx, rand.N(20*time.Millisecond))
	n.mu.Lock()
	f := n.founders[to.Name]
	n.mu.Unlock()
	if f == nil || rand.Float64() < n.loss {
		return Response{}, errors.New("no connection")
	}
	response, err := f.Handle(req)
	if rand.Float64() < n.loss {
		return Response{}, errors.New("no response")
	}
	return response, err
}

// agree runs founders for at most a time, and returns their plans.
func (n *network) agree(limit time.Duration, founders ...*Founder) []*Plan {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	log := zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.logged = append(n.logged, message)
	}))
	plans := make([]*Plan, len(founders))
	var all sync.WaitGroup
	for i, f := range founders {
		all.Go(func() { plans[i], _ = f.Agree(ctx, Options{Call: n.call, Grace: grace, Log: log}) })
	}
	all.Wait()
	return plans
}

func wantOnePlan(t *testing.T, plans []*Plan) {
	t.Helper()
	for _, plan := range plans {
		if plan == nil || plan.ClusterID != plans[0].ClusterID || len(plan.Secret) != secretBytes {
			t.Fatalf("plan %+v beside %+v", plan, plans[0])
		}
	}
}

func TestFoundersAgreeDespiteLosses(t *testing.T) {
	for round := range 200 {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork(3 + round%2*2)
			n.loss = 0.3
			var founders []*Founder
			for _, m := range n.members {
				founders = append(founders, n.add(m.Name, 7))
			}
			wantOnePlan(t, n.agree(time.Hour, founders...))
		})
	}
}

func TestMajorityWaitsForTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(3)
		a := n.add("n1", 7)
		if plans := n.agree(time.Minute, a); plans[0] != nil {
			t.Fatal("one founder of three has a plan")
		}
		b := n.add("n2", 7)
		if plans := n.agree(grace-time.Second, a, b); plans[0] != nil || plans[1] != nil {
			t.Fatal("two founders did not wait for the third")
		}
		plans := n.agree(time.Minute, a, b)
		if late := n.agree(time.Minute, n.add("n3", 8)); late[0] != nil {
			t.Error("a late founder with other data has a plan")
		}
		wantOnePlan(t, append(plans, n.agree(time.Minute, n.add("n3", 7))...))
	})
}

func TestFoundersWithDifferentData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(3)
		a, b := n.add("n1", 7), n.add("n2", 7)
		n.add("n3", 9)
		// The majority keeps waiting while the operator stops the newest node to copy its data.
		time.AfterFunc(time.Second, func() { n.set("n3", nil) })
		if plans := n.agree(time.Minute, a, b); plans[0] != nil || plans[1] != nil {
			t.Fatal("founders with different data have a plan")
		}
		if last := n.logged[len(n.logged)-1]; !strings.Contains(last, `the newest data is on node "n3", revision 9; stop the nodes, replace`) {
			t.Error(last)
		}
		wantOnePlan(t, n.agree(time.Minute, n.add("n1", 9), n.add("n2", 9), n.add("n3", 9)))
	})
}

// A plan that was accepted before a founder was restored again does not block the next one.
func TestPlanOfAnEarlierRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(3)
		a, b := n.add("n1", 7), n.add("n2", 7)
		stale := &Plan{ClusterID: 1, Incarnations: map[string]uint64{"n1": a.Record().Incarnation + 1}}
		if response, _ := b.Handle(Request{Source: b.Record().Source, Ballot: 5, Plan: stale}); !response.Granted {
			t.Fatal("not accepted")
		}
		plans := n.agree(time.Minute, a, b)
		if wantOnePlan(t, plans); plans[0].ClusterID == stale.ClusterID {
			t.Error("the founders follow the earlier plan")
		}
	})
}

func TestVoteIsDurableFirst(t *testing.T) {
	full := errors.New("disk full")
	f := New(Record{Name: "n1"}, func(Record) error { return full })
	if response, err := f.Handle(Request{Ballot: 1}); response.Granted || !errors.Is(err, full) || f.Record().Promised != 0 {
		t.Errorf("%+v, %v", response, err)
	}
}
