// Package explain describes what a resource is waiting for. It follows the waits of holders to other
// resources, as far as the caller may read them.
package explain

import (
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/inspect"
	"github.com/conclavehq/conclave/rpc/inspect/sentence"
)

// The limits of one explanation.
const (
	maxSentences = 1000
	maxQueries   = 500
	// maxListed limits the waiters, candidates, parties and instances of one resource.
	maxListed = 100
)

// Explainer writes one explanation.
type Explainer struct {
	Reader *inspect.Reader
	Viewer auth.Viewer
	Now    time.Time
	// Schedule returns a schedule with its next times.
	Schedule func(*queryv1.ScheduleInfo) *conclavev1.Schedule

	name    string
	out     *conclavev1.ExplainResponse
	queries int
	isQueue bool
	// path has the sessions whose waits are being followed. A cycle cannot include those before
	// cycleFrom, because they wait for a semaphore that has other holders.
	path      []int64
	cycleFrom int
}

// Explain answers a valid request. The caller checks the reader's error.
func (e *Explainer) Explain(req *conclavev1.ExplainRequest) (*conclavev1.ExplainResponse, error) {
	// The response may be kept, and the request of a pipeline shares the memory of others.
	e.name, e.out = strings.Clone(req.GetName()), &conclavev1.ExplainResponse{ReadAt: timestamppb.New(e.Now)}
	e.lastChange(req.GetKind(), req.GetPart())
	if req.GetPart() != "" {
		return e.out, e.part(req.GetKind(), strings.Clone(req.GetPart()))
	}
	for _, recipe := range []struct {
		kind    conclavev1.ResourceKind
		thing   logv1.Thing
		explain func()
	}{
		{conclavev1.ResourceKind_RESOURCE_KIND_MUTEX, logv1.Thing_THING_MUTEX, e.mutex},
		{conclavev1.ResourceKind_RESOURCE_KIND_ELECTION, logv1.Thing_THING_ELECTION, e.election},
		{conclavev1.ResourceKind_RESOURCE_KIND_BARRIER, logv1.Thing_THING_BARRIER, e.barrier},
		{conclavev1.ResourceKind_RESOURCE_KIND_SCHEDULE, logv1.Thing_THING_QUEUE, e.schedule},
		{conclavev1.ResourceKind_RESOURCE_KIND_QUEUE, logv1.Thing_THING_QUEUE, e.queue},
		{conclavev1.ResourceKind_RESOURCE_KIND_SERVICE, logv1.Thing_THING_SERVICE, e.service},
		{conclavev1.ResourceKind_RESOURCE_KIND_COUNTER, logv1.Thing_THING_COUNTER, e.counter},
		{conclavev1.ResourceKind_RESOURCE_KIND_RATE, logv1.Thing_THING_RATE, e.rate},
		{conclavev1.ResourceKind_RESOURCE_KIND_PARTITION, logv1.Thing_THING_PARTITION, e.group},
	} {
		switch all := req.GetKind() == conclavev1.ResourceKind_RESOURCE_KIND_UNSPECIFIED; {
		case all && !e.reads(recipe.thing, e.name):
			e.out.Restricted = true
		case all, req.GetKind() == recipe.kind: // without the permission, its first query is rejected
			recipe.explain()
		}
	}
	// A queue does not exist before its first job arrives.
	if e.isQueue || req.GetKind() == conclavev1.ResourceKind_RESOURCE_KIND_UNSPECIFIED {
		e.outboxes(e.isQueue || len(e.out.Sentences) == 0)
	}
	return e.out, nil
}

func (e *Explainer) reads(thing logv1.Thing, name string) bool {
	return e.Viewer.Reads(e.Reader.Namespace().ID, thing, name)
}

// ask returns the answer to a query, or nil if it has a tolerated rejection or the explanation is full.
func (e *Explainer) ask(q *queryv1.Query, tolerated ...logv1.Reason) *queryv1.Answer {
	if e.queries++; e.queries > maxQueries || len(e.out.Sentences) >= maxSentences {
		e.out.Truncated = true
		return nil
	}
	answer := e.Reader.Ask(q, tolerated...)
	e.out.Revision = max(e.out.Revision, answer.GetRevision())
	return answer
}

func (e *Explainer) say(depth int, format string, args ...any) {
	e.add(depth, sentence.New(format, args...))
}

func (e *Explainer) add(depth int, s *conclavev1.Sentence) {
	if e.queries > maxQueries || len(e.out.Sentences) >= maxSentences {
		e.out.Truncated = true
		return
	}
	s.Depth = int32(depth)
	e.out.Sentences = append(e.out.Sentences, s)
}

// began returns when a hold, a wait or a claim began.
func began(card *logv1.Card) *conclavev1.Phrase { return sentence.Time(card.GetSinceMs()) }
