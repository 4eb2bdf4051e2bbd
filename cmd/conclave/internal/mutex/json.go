package mutex

import (
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

type mutexJSON struct {
	Name       string          `json:"name"`
	Hold       *holdJSON       `json:"hold,omitempty"`
	Waiting    int64           `json:"waiting"`
	Waiters    []waiterJSON    `json:"waiters,omitempty"`
	DelayedFor output.Duration `json:"delayed_for,omitempty"`
	LastBreak  *breakJSON      `json:"last_break,omitempty"`
	Sharers    []holdJSON      `json:"sharers,omitempty"`
	Used       int64           `json:"used,omitempty"`
	Limit      *int64          `json:"limit,omitempty"`
}

type holdJSON struct {
	Token     conclave.Token   `json:"token"`
	Lease     conclave.LeaseID `json:"lease_id"`
	Count     int64            `json:"count"`
	Holder    *output.Card     `json:"holder"`
	ExpiresIn output.Duration  `json:"expires_in"`
	Units     int64            `json:"units,omitempty"`
	Slot      *int             `json:"slot,omitempty"`
	Delayed   output.Duration  `json:"delayed_for,omitempty"`
	TimeLimit output.Duration  `json:"time_limit,omitempty"`
	TimeLeft  output.Duration  `json:"time_left,omitempty"`
}

type waiterJSON struct {
	Position int64            `json:"position"`
	Lease    conclave.LeaseID `json:"lease_id"`
	Waiter   *output.Card     `json:"waiter"`
	Wants    []wantJSON       `json:"wants,omitempty"`
}

type wantJSON struct {
	Name  string `json:"name"`
	Units int64  `json:"units,omitempty"`
	Room  int64  `json:"room,omitempty"`
}

type breakJSON struct {
	Token    conclave.Token `json:"token"`
	Actor    string         `json:"actor,omitempty"`
	User     string         `json:"user,omitempty"`
	Reason   string         `json:"reason"`
	At       time.Time      `json:"at"`
	Holder   *output.Card   `json:"holder"`
	TimedOut bool           `json:"timed_out,omitempty"`
}

func mutexView(m *conclave.MutexInfo) mutexJSON {
	view := mutexJSON{Name: m.Name, Waiting: m.Waiting, DelayedFor: output.Duration(m.DelayedFor), Used: m.Used, Limit: m.Limit}
	if m.Hold != nil {
		hold := holdView(*m.Hold)
		view.Hold = &hold
	}
	for _, hold := range m.Sharers {
		view.Sharers = append(view.Sharers, holdView(hold))
	}
	for _, w := range m.Waiters {
		waiter := waiterJSON{Position: w.Position, Lease: w.Lease, Waiter: output.NewCard(&w.Card)}
		for _, want := range w.Wants() {
			waiter.Wants = append(waiter.Wants, wantJSON(want))
		}
		view.Waiters = append(view.Waiters, waiter)
	}
	if b := m.LastBreak; b != nil {
		view.LastBreak = &breakJSON{b.Token, b.Actor, b.User, b.Reason, b.At, output.NewCard(&b.Holder), b.TimedOut}
	}
	return view
}

func holdView(h conclave.HoldInfo) holdJSON {
	view := holdJSON{
		Token: h.Token, Lease: h.Lease, Count: h.Count, Holder: output.NewCard(&h.Card), ExpiresIn: output.Duration(h.ExpiresIn),
		Units: h.Units, Delayed: output.Duration(h.DelayedFor), TimeLimit: output.Duration(h.TimeLimit), TimeLeft: output.Duration(h.TimeLeft),
	}
	if h.Units > 0 {
		view.Slot = &h.Slot
	}
	return view
}
