package rpc

import (
	"context"
	"encoding/base64"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/inspect/overview"
	"github.com/conclavehq/conclave/rpc/internal/translate"
	"github.com/conclavehq/conclave/statemachine/journal"
)

const (
	// maxContended is how many locks ListContendedLocks ranks.
	maxContended = 1000
	// listedHolds is how many holds ListHolds returns.
	listedHolds = 8
)

var onlyMutexes = []logv1.Thing{logv1.Thing_THING_MUTEX}

// period checks the period of a request, and returns it in Unix milliseconds. An open end is 0.
func (c *check) period(since, until *timestamppb.Timestamp) (sinceMs, untilMs int64) {
	millis := func(field string, at *timestamppb.Timestamp) int64 {
		if at != nil && (!at.IsValid() || at.GetSeconds() <= 0) {
			c.invalid(field, "must be a time after 1970")
		}
		return at.AsTime().UnixMilli()
	}
	if sinceMs, untilMs = millis("since", since), millis("until", until); untilMs != 0 && untilMs < sinceMs {
		c.invalid("until", "must not be before since")
	}
	return sinceMs, untilMs
}

// historyCursor checks and decodes a page token. It returns nil for the first page.
func (c *check) historyCursor(token string) *logv1.HistoryRecord {
	if token == "" {
		return nil
	}
	c.utf8("page_token", token)
	after := new(logv1.HistoryRecord)
	if data, err := base64.RawURLEncoding.DecodeString(token); err != nil || len(data) > 4*maxNameBytes || after.UnmarshalVT(data) != nil || after.GetAtMs() <= 0 {
		c.invalid("page_token", "must be the next_page_token of a response")
	}
	return after
}

func (h *inspectHandler) GetHistory(ctx context.Context, req *conclavev1.GetHistoryRequest) (*conclavev1.GetHistoryResponse, error) {
	things, recorded := translate.RecordedThings(req.GetKind())
	q := &queryv1.GetHistory{Things: things, Part: req.GetPart(), Lost: req.GetLost(), Limit: pageSize(req.GetLimit()), Complete: true}
	if req.GetName() != "" {
		q.Names, q.Current = []string{req.GetName()}, true
	}
	return scanning(ctx, h, req, func(c *check) {
		if !recorded {
			c.invalid("kind", "must be a mutex, an election, a service or a partition group")
		}
		c.optionalName("name", req.GetName())
		c.optionalName("part", req.GetPart())
		c.page("limit", req.GetLimit())
		q.SinceMs, q.UntilMs = c.period(req.GetSince(), req.GetUntil())
		q.After = c.historyCursor(req.GetPageToken())
	}, func(s *overview.Scan) *conclavev1.GetHistoryResponse {
		result, namespace := s.Reader.History(q), s.Reader.Namespace().ID
		out := &conclavev1.GetHistoryResponse{Records: translate.Each(result.GetRecords(), translate.HistoryRecord), Coverage: translate.Coverage(q, result)}
		out.Restricted = slices.ContainsFunc(things, func(thing logv1.Thing) bool {
			return !s.Viewer.ReadsAll(namespace, thing) && (req.GetName() == "" || !s.Viewer.Reads(namespace, thing, req.GetName()))
		})
		if n := len(result.GetRecords()); result.GetMore() && n > 0 {
			cursor, _ := journal.Cursor(result.GetRecords()[n-1]).MarshalVT() // it cannot fail
			out.NextPageToken = base64.RawURLEncoding.EncodeToString(cursor)
		}
		return out
	})
}

func (h *inspectHandler) ListContendedLocks(ctx context.Context, req *conclavev1.ListContendedLocksRequest) (*conclavev1.ListContendedLocksResponse, error) {
	q := &queryv1.GetHistory{Form: queryv1.GetHistory_FORM_CONTENTION, Things: onlyMutexes, Limit: maxContended, Complete: true}
	return scanning(ctx, h, req, func(c *check) {
		between(c, "offset", req.GetOffset(), 0, maxContended)
		c.page("limit", req.GetLimit())
		q.SinceMs, q.UntilMs = c.period(req.GetSince(), req.GetUntil())
	}, func(s *overview.Scan) *conclavev1.ListContendedLocksResponse {
		result, end := s.Reader.History(q), req.GetOffset()+pageSize(req.GetLimit())
		all := result.GetRecords()
		out := &conclavev1.ListContendedLocksResponse{
			Locks:    translate.Each(all[min(int(req.GetOffset()), len(all)):min(int(end), len(all))], translate.ContendedLock),
			Coverage: translate.Coverage(q, result), Restricted: !s.Viewer.ReadsAll(s.Reader.Namespace().ID, onlyMutexes...),
		}
		if int(end) < len(all) {
			out.NextOffset = end
		}
		return out
	})
}

func (h *inspectHandler) ListHolds(ctx context.Context, req *conclavev1.ListHoldsRequest) (*conclavev1.ListHoldsResponse, error) {
	s, err := h.begin(ctx, req, func(c *check) { c.name("name", req.GetName()) })
	if err != nil {
		return nil, err
	}
	s.Reader.Ask(&queryv1.Query{Body: &queryv1.Query_GetMutex{GetMutex: &queryv1.GetMutex{Name: req.GetName()}}}) // for its permission
	q := &queryv1.GetHistory{Things: onlyMutexes, Names: []string{req.GetName()}, Limit: 2 * listedHolds}
	result := s.Reader.History(q)
	if err := s.Reader.Err(); err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	holds := slices.DeleteFunc(result.GetRecords(), func(r *logv1.HistoryRecord) bool { return r.GetType() != logv1.HistoryRecord_TYPE_ENDED })
	return &conclavev1.ListHoldsResponse{
		Holds: translate.Each(holds[:min(len(holds), listedHolds)], translate.EndedHold), RecordedSince: translate.Coverage(q, result).GetPeriod().GetSince(),
	}, nil
}
