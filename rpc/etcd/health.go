package etcd

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/rpc/auth"
)

// healthTimeout bounds the read behind /health. It is etcd's limit for any request.
const healthTimeout = 7 * time.Second

// healthAnswer is the response of /health.
type healthAnswer struct {
	Health string `json:"health"`
	Reason string `json:"reason"`
}

// healthPage reports whether reads of the node's namespace work: linearizable ones or, with
// ?serializable=true, those of this node alone. As in etcd, a disk that is nearly full is
// also unhealthy, unless ?exclude=NOSPACE is given.
func (s *Server) healthPage(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet {
		w.Header().Set("Allow", http.MethodGet)
		http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
		return
	}
	answer, code := healthAnswer{Health: "true"}, http.StatusOK
	if aside := s.serving.Aside(); aside != nil && r.URL.Query().Get("serializable") != "true" { // that is a liveness probe
		answer, code = healthAnswer{Health: "false", Reason: aside.Error()}, http.StatusServiceUnavailable
	} else if !slices.Contains(r.URL.Query()["exclude"], "NOSPACE") && s.full(r.Context()) {
		answer, code = healthAnswer{Health: "false", Reason: "ALARM NOSPACE"}, http.StatusServiceUnavailable
	} else if reason := s.unhealthy(r.Context(), r.URL.Query().Get("serializable") == "true"); reason != "" {
		answer, code = healthAnswer{Health: "false", Reason: reason}, http.StatusServiceUnavailable
	}
	body, err := json.Marshal(answer)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_, _ = w.Write(body)
}

// full reports whether an alarm concerns the shard of the node's namespace.
func (s *Server) full(ctx context.Context) bool {
	if len(s.alarms(systemShard)) == 0 { // all nodes have that shard
		return false
	}
	ctx, cancel := context.WithTimeout(auth.Node(ctx), healthTimeout)
	defer cancel()
	where, err := s.where(ctx)
	return err != nil || len(s.alarms(where.Shard)) > 0
}

// unhealthy returns etcd's reason why reads do not work, or "" if they do.
func (s *Server) unhealthy(ctx context.Context, serializable bool) string {
	ctx, cancel := context.WithTimeout(auth.Node(ctx), healthTimeout)
	defer cancel()
	where, err := s.where(ctx)
	if err == nil && !serializable && !s.leaders.Await(ctx, where.Shard) {
		return "RAFT NO LEADER"
	}
	if err == nil {
		_, err = s.presentHeader(ctx, serializable)
	}
	if s.draining.Err() != nil {
		err = rpctypes.ErrGRPCStopped
	}
	if err != nil {
		return "RANGE ERROR:" + status.Convert(s.explain(ctx, err)).Message()
	}
	return ""
}
