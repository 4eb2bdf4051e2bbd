package rpc

import (
	"context"
	"crypto/sha256"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/inspect"
	"github.com/conclavehq/conclave/rpc/inspect/explain"
	"github.com/conclavehq/conclave/rpc/inspect/overview"
	"github.com/conclavehq/conclave/rpc/inspect/sentence"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// Limits on the requests of InspectService.
const (
	maxPreviewBytes   = 4096
	maxDelimiterBytes = 16
	maxOffset         = 100_000
)

type inspectHandler struct {
	clusterHandler
	sampler *inspect.Sampler
	series  *inspect.Series
	keys    *inspect.KeyCounter
	scans   *inspect.Cache[scanKey]
	members membersView
}

// scanKey identifies the callers that can share a response.
type scanKey struct {
	viewer    auth.ViewerID
	namespace uint32
	call      protoreflect.FullName
	request   [sha256.Size]byte
}

func newInspectHandler(nodes clusterHandler, config Config) *inspectHandler {
	return &inspectHandler{
		clusterHandler: nodes,
		sampler:        config.Sampler, series: config.Series, keys: config.Keys, scans: inspect.NewCache[scanKey](),
	}
}

// calls are the unary calls of InspectService.
func (h *inspectHandler) calls() []*procedure {
	return []*procedure{
		calling(procedures.GetOverview, h.GetOverview),
		calling(procedures.SearchResources, h.SearchResources),
		calling(procedures.Explain, h.Explain),
		calling(procedures.GetHistory, h.GetHistory),
		calling(procedures.ListContendedLocks, h.ListContendedLocks),
		calling(procedures.ListHolds, h.ListHolds),
		asking(procedures.ListPossessions, planListPossessions),
		calling(procedures.GetSeries, h.GetSeries),
		calling(procedures.SearchJobs, h.SearchJobs),
		calling(procedures.GroupDeadJobs, h.GroupDeadJobs),
		calling(procedures.ListWorkers, h.ListWorkers),
		calling(procedures.ListKeys, h.ListKeys),
		asking(procedures.GetKeyHistory, planGetKeyHistory),
		calling(procedures.GetClusterView, h.GetClusterView),
		calling(procedures.GetPermissions, h.GetPermissions),
	}
}

// namespaced is a request about one namespace.
type namespaced interface {
	proto.Message
	GetNamespace() string
}

// begin validates a request, and waits until this node has all commits and revocations that were
// acknowledged before it.
func (h *inspectHandler) begin(ctx context.Context, req namespaced, validate func(*check)) (*overview.Scan, error) {
	if err := asked(req, validate); err != nil {
		return nil, err
	}
	where, err := h.cluster.Namespace(ctx, req.GetNamespace())
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	if _, err := h.currentRevision(ctx, where, linearizable); err != nil {
		return nil, err
	}
	viewer, err := h.rights.Viewer(ctx)
	if err != nil {
		return nil, err
	}
	return &overview.Scan{
		Reader: inspect.NewReader(ctx, h.cluster, where, overview.MaxScanned), Viewer: viewer, Now: h.now(),
		Schedule: scheduleHandler{h.core}.shown,
	}, nil
}

// shareable is a request whose response others may reuse.
type shareable interface {
	namespaced
	GetAllowStale() bool
}

// share returns the response of scan, or with allow_stale a recent one for the same request and user.
func share[Res proto.Message](ctx context.Context, h *inspectHandler, s *overview.Scan, req shareable, scan func() (Res, error)) (res Res, err error) {
	plain := proto.Clone(req).ProtoReflect()
	plain.Clear(plain.Descriptor().Fields().ByName("allow_stale"))
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(plain.Interface())
	if err != nil {
		return res, err
	}
	key := scanKey{s.Viewer.ID(), s.Reader.Namespace().ID, proto.MessageName(req), sha256.Sum256(encoded)}
	shared, err := h.scans.Get(ctx, key, req.GetAllowStale(), func() (proto.Message, error) {
		s.Now = h.now()
		res, err := scan()
		if s.Reader.Err() != nil {
			err = s.Reader.Err()
		}
		return res, err
	})
	if err != nil {
		return res, apierror.Unanswered(ctx, err)
	}
	return shared.(Res), nil
}

// scanning is begin and share, for a scan that fails only with its reader.
func scanning[Res proto.Message](ctx context.Context, h *inspectHandler, req shareable, validate func(*check), scan func(*overview.Scan) Res) (res Res, err error) {
	s, err := h.begin(ctx, req, validate)
	if err != nil {
		return res, err
	}
	return share(ctx, h, s, req, func() (Res, error) { return scan(s), nil })
}

func (h *inspectHandler) GetOverview(ctx context.Context, req *conclavev1.GetOverviewRequest) (*conclavev1.GetOverviewResponse, error) {
	return scanning(ctx, h, req, func(c *check) {
		between(c, "finding_offset", req.GetFindingOffset(), 0, maxOffset)
	}, func(s *overview.Scan) *conclavev1.GetOverviewResponse {
		where := s.Reader.Namespace()
		s.Idle, s.Sample = h.sampler.Idle(where.Shard), h.sampler.Latest()
		s.Quotas = h.quotaFindings(s)
		out := s.Overview(int(req.GetFindingOffset()))
		if s.Viewer.ReadsAll(where.ID, logv1.Thing_THING_KEY) {
			if keys, known := h.keys.Count(where); known {
				out.Counts = append(out.Counts, &conclavev1.ResourceCount{Kind: conclavev1.ResourceKind_RESOURCE_KIND_KEY, Count: keys})
			}
		}
		return out
	})
}

func (h *inspectHandler) SearchResources(ctx context.Context, req *conclavev1.SearchResourcesRequest) (*conclavev1.SearchResourcesResponse, error) {
	return scanning(ctx, h, req, func(c *check) {
		c.resourceKind(req.GetKind(), conclavev1.ResourceKind_RESOURCE_KIND_KEY)
		c.text("contains", req.GetContains(), maxNameBytes)
		known(c, "order_by", req.GetOrderBy(), conclavev1.ResourceOrder_name)
		c.page("limit", req.GetLimit())
	}, func(s *overview.Scan) *conclavev1.SearchResourcesResponse {
		s.Idle = h.sampler.Idle(s.Reader.Namespace().Shard)
		return s.Search(req, int(pageSize(req.GetLimit())))
	})
}

// resourceKind accepts any kind but some.
func (c *check) resourceKind(kind conclavev1.ResourceKind, unsupported ...conclavev1.ResourceKind) {
	if known(c, "kind", kind, conclavev1.ResourceKind_name); slices.Contains(unsupported, kind) {
		c.invalid("kind", "must not be %s in this call", kind)
	}
}

func (h *inspectHandler) Explain(ctx context.Context, req *conclavev1.ExplainRequest) (*conclavev1.ExplainResponse, error) {
	s, err := h.begin(ctx, req, func(c *check) {
		c.resourceKind(req.GetKind(), conclavev1.ResourceKind_RESOURCE_KIND_KEY, conclavev1.ResourceKind_RESOURCE_KIND_SESSION)
		c.name("name", req.GetName())
		c.optionalName("part", req.GetPart())
		if req.GetPart() != "" && !slices.Contains([]conclavev1.ResourceKind{
			conclavev1.ResourceKind_RESOURCE_KIND_UNSPECIFIED, conclavev1.ResourceKind_RESOURCE_KIND_QUEUE, conclavev1.ResourceKind_RESOURCE_KIND_SERVICE,
		}, req.GetKind()) {
			c.invalid("part", "is only for queues and services")
		}
	})
	if err != nil {
		return nil, err
	}
	return share(ctx, h, s, req, func() (*conclavev1.ExplainResponse, error) {
		out, err := (&explain.Explainer{Reader: s.Reader, Viewer: s.Viewer, Now: s.Now, Schedule: s.Schedule}).Explain(req)
		limits := h.reachedLimits(ctx, s)
		if len(out.Sentences) == 0 && len(limits) > 0 {
			out.Sentences = append(out.Sentences, sentence.New("no holders or waiters found"))
		}
		out.Sentences = append(out.Sentences, limits...)
		return out, err
	})
}

func planListPossessions(req *conclavev1.ListPossessionsRequest) (out question[*conclavev1.ListPossessionsResponse], err error) {
	err = asked(req, func(c *check) {
		if req.GetLeaseId() == 0 { // etcd's API accepts negative IDs
			c.lease("lease_id", 0)
		}
		between(c, "offset", req.GetOffset(), 0, maxOffset)
		c.page("limit", req.GetLimit())
	})
	q := &queryv1.ListPossessions{LeaseId: req.GetLeaseId(), Offset: req.GetOffset(), Limit: pageSize(req.GetLimit())}
	out.namespace, out.query = req.GetNamespace(), &queryv1.Query{Body: &queryv1.Query_ListPossessions{ListPossessions: q}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.ListPossessionsResponse {
		page := answer.GetListPossessions()
		res := &conclavev1.ListPossessionsResponse{Session: translate.Lease(page.GetLease()), Possessions: translate.Each(page.GetPossessions(), translate.Possession)}
		if page.GetMore() && q.Offset+q.Limit <= maxOffset {
			res.NextOffset = q.Offset + q.Limit
		}
		return res
	}
	return out, err
}

func (h *inspectHandler) GetSeries(ctx context.Context, req *conclavev1.GetSeriesRequest) (*conclavev1.GetSeriesResponse, error) {
	s, err := h.begin(ctx, req, func(c *check) { c.optionalName("queue", req.GetQueue()) })
	if err != nil {
		return nil, err
	}
	namespace := s.Reader.Namespace().ID
	subjects := []inspect.Subject{{}}
	if req.GetQueue() != "" {
		s.Reader.Ask(&queryv1.Query{Body: &queryv1.Query_GetQueue{GetQueue: &queryv1.GetQueue{Queue: req.GetQueue()}}}) // for its permission
		if err := s.Reader.Err(); err != nil {
			return nil, apierror.Unanswered(ctx, err)
		}
		subjects = []inspect.Subject{{NamespaceID: namespace, Queue: req.GetQueue()}}
	} else if s.Viewer.SeesMetrics(namespace) {
		subjects = append(subjects, inspect.Subject{NamespaceID: namespace})
	}
	lines, end := h.series.Get(subjects...)
	out := &conclavev1.GetSeriesResponse{Step: durationpb.New(inspect.Step)}
	if !end.IsZero() {
		out.End = timestamppb.New(end.Truncate(time.Millisecond))
	}
	for _, line := range lines {
		out.Series = append(out.Series, &conclavev1.Series{Name: line.Name, Points: line.Points})
	}
	return out, nil
}
