package rpc

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/targets"
)

// targetsPath serves Prometheus' HTTP service discovery.
const targetsPath = "/sd/prometheus"

const (
	// targetsTimeout limits reading the instances, and then sending them.
	targetsTimeout = 5 * time.Second
	// targetsQuorumTimeout limits each step that may wait for a quorum.
	targetsQuorumTimeout = 2 * time.Second
	// targetsStartupDelay is how long a restarted node replays its log and looks for a leader before it
	// serves stale targets.
	targetsStartupDelay = 3 * time.Second
	// maxTargetLists limits the responses in memory. Further requests wait.
	maxTargetLists = 2
	// targetsPageSize is how many instances one query reads.
	targetsPageSize = 250
)

// targetsHandler lists instances as Prometheus' targets. Prometheus keeps its targets after any error.
type targetsHandler struct {
	*core
	started time.Time
	// lists has an element for each response in memory.
	lists chan struct{}
}

func newTargetsHandler(c *core) targetsHandler {
	return targetsHandler{core: c, started: time.Now(), lists: make(chan struct{}, maxTargetLists)}
}

// targetsRequest has the parameters of the URL.
type targetsRequest struct {
	namespace, service string
	all                bool
}

// GetNamespace returns the namespace, for validation.
func (r targetsRequest) GetNamespace() string { return r.namespace }

func (h targetsHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := h.serve(w, r); err != nil {
		failure := h.edge.Explain(targetsPath, err)
		asJSON(w, targetsStatus(failure), map[string]string{"code": failure.Code.String(), "message": failure.Message})
	}
}

// serve sends the targets, or returns an error before it has sent anything.
func (h targetsHandler) serve(w http.ResponseWriter, r *http.Request) error {
	req, err := parseTargetsRequest(r.URL.RawQuery)
	if err != nil {
		return err
	}
	ctx, done := h.edge.UntilDrained(r.Context())
	defer done()
	where, stale, err := h.admit(ctx, req)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, targetsTimeout)
	defer cancel()
	select {
	case h.lists <- struct{}{}:
		defer func() { <-h.lists }()
	case <-ctx.Done():
		return api.ErrOverloaded
	}
	list, err := h.read(ctx, where, req)
	if err != nil {
		return err
	}
	if stale && list.Empty() {
		return api.ErrNoLeader // the replica may be incomplete, and [] would remove all targets
	}
	// A client that does not read must not keep its slot.
	if err := http.NewResponseController(w).SetWriteDeadline(time.Now().Add(targetsTimeout)); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	_ = list.Send(w) // the client is gone
	return nil
}

func parseTargetsRequest(query string) (targetsRequest, error) {
	values, malformed := url.ParseQuery(query)
	req := targetsRequest{namespace: values.Get("namespace"), service: values.Get("service"), all: values.Get("all") == "true"}
	return req, asked(req, func(c *check) {
		if malformed != nil {
			c.invalid("query", "is malformed")
		}
		for name, given := range values { // a mistyped parameter would otherwise select all services
			if !slices.Contains([]string{"namespace", "service", "all"}, name) || len(given) > 1 {
				c.invalid("query", "may have only the parameters namespace, service and all, once each")
			}
		}
		if values.Has("service") {
			c.name("service", req.service)
		}
		if values.Has("all") && !req.all && values.Get("all") != "false" {
			c.invalid("all", "must be true or false")
		}
	})
}

// admit checks the caller's permission, and waits until the local replica is current. If the shard has no
// leader, it reports the replica as stale instead.
func (h targetsHandler) admit(ctx context.Context, req targetsRequest) (where api.Namespace, stale bool, err error) {
	lookup, cancel := context.WithTimeout(ctx, targetsQuorumTimeout)
	defer cancel()
	if where, err = h.cluster.Namespace(lookup, req.namespace); err != nil {
		return where, false, apierror.Unanswered(lookup, err)
	}
	try := func(read api.ReadOptions) error {
		ctx, cancel := context.WithTimeout(ctx, targetsQuorumTimeout)
		defer cancel()
		_, err := h.ask(ctx, where, read, instancesAfter(req.service, nil, 1))
		return err
	}
	leaderless := func() bool { return h.cluster.RaftView(where.Shard).LeaderID == 0 }
	if !leaderless() {
		err := try(linearizable)
		if _, rejected := errors.AsType[*api.RefusedError](err); err == nil || rejected || !leaderless() {
			return where, false, err
		}
	}
	if time.Since(h.started) < targetsStartupDelay {
		return where, true, api.ErrNoLeader
	}
	return where, true, try(local)
}

// read lists the targets from the local replica.
func (h targetsHandler) read(ctx context.Context, where api.Namespace, req targetsRequest) (*targets.List, error) {
	list := targets.NewList(where.Name, req.all)
	var last *logv1.Instance
	for more := true; more; {
		answer, err := h.ask(ctx, where, local, instancesAfter(req.service, last, targetsPageSize))
		if err != nil {
			return nil, err
		}
		page := answer.GetListInstances()
		for _, last = range page.GetInstances() {
			if err := list.Add(last); err != nil {
				return nil, apierror.New(conclavev1.ErrorReason_ERROR_REASON_TOO_LARGE, "%v; request one service at a time", err)
			}
		}
		more = page.GetMore() && len(page.GetInstances()) > 0
	}
	return list, nil
}

// instancesAfter returns the query for a page of a service, or of all services if service is empty.
func instancesAfter(service string, last *logv1.Instance, limit int32) *queryv1.Query {
	return &queryv1.Query{Body: &queryv1.Query_ListInstances{ListInstances: &queryv1.ListInstances{
		Service: service, AfterService: last.GetService(), AfterId: last.GetId(), Limit: limit,
	}}}
}

func targetsStatus(failure *apierror.Error) int {
	switch failure.Code {
	case connect.CodeInvalidArgument:
		return http.StatusBadRequest
	case connect.CodeUnauthenticated:
		return http.StatusUnauthorized
	case connect.CodePermissionDenied:
		return http.StatusForbidden
	case connect.CodeNotFound:
		return http.StatusNotFound
	case connect.CodeInternal:
		return http.StatusInternalServerError
	}
	return http.StatusServiceUnavailable
}
