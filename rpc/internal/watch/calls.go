package watch

import (
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// kind is what watches with the same messages have in common.
type kind struct {
	namespace                  string
	id                         uint32 // of the namespace, as soon as it is known
	key, end                   string
	previous, noPuts, noDelete bool
	every                      time.Duration
}

// beginning is the start of watches that get the same messages from there on.
type beginning struct {
	kind
	revision int64
}

func startOf(req *conclavev1.WatchRequest, revision int64) beginning {
	key, end := translate.KeyRange(req.GetSpan())
	return beginning{revision: revision, kind: kind{
		namespace: req.GetNamespace(),
		key:       string(key),
		end:       string(end),
		previous:  req.GetPrevious(),
		noPuts:    req.GetNoPuts(),
		noDelete:  req.GetNoDeletes(),
		every:     req.GetProgressEvery().AsDuration(),
	}}
}

// take carries out the calls of a message. Watches with the same beginning share a cohort.
func (p *pipe) take(calls []*conclavev1.WatchCall) error {
	alike := map[beginning]*cohort{}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closing {
		return nil
	}
	for _, call := range calls {
		w := p.watches[call.GetWatchId()]
		switch {
		case call.GetWatch() != nil && w != nil:
			return apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT, "watch_id %d is already in use", call.GetWatchId())
		case call.GetWatch() != nil:
			p.beginLocked(call, alike)
		case w == nil: // it has ended
		case call.GetCancel():
			p.removeLocked(w, nil)
		default:
			w.owed -= min(w.owed, call.GetDone())
			if w.cohort == nil && w.owed <= resumeOwed {
				p.enterLocked(w, w.known+1, alike)
			}
		}
	}
	for _, c := range alike {
		p.work.Go(c.run)
	}
	return nil
}

// beginLocked begins a watch, or reports why it cannot.
func (p *pipe) beginLocked(call *conclavev1.WatchCall, alike map[beginning]*cohort) {
	err := p.Check(call.GetWatch())
	if err == nil && len(p.watches) >= maxWatches {
		err = api.ErrOverloaded
	}
	var claim budget.Claim
	if err == nil {
		claim, err = p.Budget.Watch(call.GetWatch().SizeVT(), budget.Namespace(call.GetWatch().GetNamespace()))
	}
	if err != nil {
		p.out.add(p.failed([]uint64{call.GetWatchId()}, err))
		return
	}
	counted := p.Edge.StreamBegan(conclavev1connect.WatchServiceWatchProcedure)
	w := &watch{
		id:  call.GetWatchId(),
		req: call.GetWatch(),
		ended: func(err error) {
			claim.Release()
			counted(err)
		},
	}
	p.watches[w.id] = w
	p.enterLocked(w, w.req.GetStartRevision(), alike)
}

// enterLocked adds a watch to the cohort of those with the same beginning.
func (p *pipe) enterLocked(w *watch, start int64, alike map[beginning]*cohort) {
	key := startOf(w.req, start)
	c := alike[key]
	if c == nil {
		c = newCohort(p, w.req, start)
		alike[key] = c
	}
	c.greeted = c.greeted && w.greeted
	w.greeted = true
	c.addLocked(w)
}

// removeLocked removes a watch.
func (p *pipe) removeLocked(w *watch, err error) {
	delete(p.watches, w.id)
	if w.cohort != nil {
		w.cohort.dropLocked(w)
	}
	w.ended(err)
}

// failed returns the message that ends watches.
func (p *pipe) failed(ids []uint64, err error) *conclavev1.WatchNews {
	f := p.Edge.Explain(conclavev1connect.WatchServiceWatchProcedure, err)
	return &conclavev1.WatchNews{WatchIds: ids, Error: f.CallError()}
}
