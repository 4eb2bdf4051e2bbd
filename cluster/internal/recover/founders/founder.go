package founders

import (
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
)

// Plan is what the founders agree on.
type Plan struct {
	ClusterID uint64 `json:"cluster_id"`
	// Time is the latest of the founders' clocks, in microseconds since 1970.
	Time int64 `json:"time"`
	// Secret is random, for what all founders must share and nobody else may know.
	Secret []byte `json:"secret"`
	// Incarnations are those of the founders that took part, by name.
	Incarnations map[string]uint64 `json:"incarnations"`
}

// admits reports whether a founder with this data directory can follow the plan.
func (p *Plan) admits(name string, incarnation uint64) bool {
	known, ok := p.Incarnations[name]
	return !ok || known == incarnation
}

// Record is the durable state of a founder.
type Record struct {
	Source      api.Source `json:"source"`
	Name        string     `json:"name"`
	Incarnation uint64     `json:"incarnation"`
	// Promised is the highest ballot that the founder has seen, and Accepted that of Plan.
	Promised uint64 `json:"promised,omitempty"`
	Accepted uint64 `json:"accepted,omitempty"`
	Plan     *Plan  `json:"plan,omitempty"`
	// Decided reports whether Plan is final.
	Decided bool `json:"decided,omitempty"`
}

// Request is what one founder sends to another. Without a ballot, it only asks for the record.
// With a ballot, it asks for a promise, and with a plan, too, for its acceptance.
type Request struct {
	Name        string     `json:"name"`
	Incarnation uint64     `json:"incarnation"`
	Source      api.Source `json:"source"`
	Ballot      uint64     `json:"ballot,omitempty"`
	Plan        *Plan      `json:"plan,omitempty"`
}

// Response is a node's state after a request.
type Response struct {
	// Record is nil if the node is not a founder, or runs in a cluster that has no place for the
	// requester.
	Record *Record `json:"record,omitempty"`
	// Granted reports whether the node made the promise or accepted the plan.
	Granted bool `json:"granted,omitempty"`
	// Time is the node's clock, in microseconds since 1970.
	Time int64 `json:"time,omitempty"`
}

// Founder is one node's part in the agreement. It is safe for concurrent use.
type Founder struct {
	save func(Record) error

	mu     sync.Mutex
	record Record
}

// New returns the founder with a stored record. save must store a record durably.
func New(record Record, save func(Record) error) *Founder {
	return &Founder{record: record, save: save}
}

// Record returns the current record. The caller must not change what it refers to.
func (f *Founder) Record() Record {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.record
}

// Handle answers a request. A vote is durable before it is answered.
func (f *Founder) Handle(req Request) (Response, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next, granted := f.record, false
	if req.Ballot != 0 && !next.Decided && difference(next.Source, req.Name, req.Source) == "" {
		switch {
		case req.Plan == nil && req.Ballot > next.Promised:
			next.Promised, granted = req.Ballot, true
		case req.Plan != nil && req.Ballot >= next.Promised && req.Plan.admits(next.Name, next.Incarnation):
			next.Promised, next.Accepted, next.Plan, granted = req.Ballot, req.Ballot, req.Plan, true
		}
	}
	if granted {
		if err := f.store(next); err != nil {
			return Response{}, err
		}
	}
	return Response{Record: &next, Granted: granted, Time: time.Now().UnixMicro()}, nil
}

// decide makes a plan final.
func (f *Founder) decide(plan *Plan) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := f.record
	next.Plan, next.Decided = plan, true
	return f.store(next)
}

func (f *Founder) store(next Record) error {
	if err := f.save(next); err != nil {
		return err
	}
	f.record = next
	return nil
}
