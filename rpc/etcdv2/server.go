package etcdv2

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/net/budget"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/internal/leaders"
	"github.com/conclavehq/conclave/rpc/internal/serving"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// requestTimeout bounds what does not wait for changes. It is etcd's.
const requestTimeout = 7 * time.Second

// Config says what a Server serves.
type Config struct {
	// Cluster is what the calls are carried out with. Required.
	Cluster Cluster
	// Namespace is the one of clients whose user is not mapped to one; empty is "default".
	Namespace string
	// Rights has the mappings of users to namespaces. Nil means that there are none.
	Rights *auth.Guard
	// OnEtcdPort reports whether a request came in on a port for etcd's clients, rather
	// than on the client port. Nil means that none does.
	OnEtcdPort func(context.Context) bool
	// Guarded reports whether users are enabled. Nil means that they are not.
	Guarded func() bool
	// Condition returns the node's condition. While that is aside, clients are sent to other nodes. It may be nil.
	Condition func() condition.Condition
	// RangeBytes limits the keys and values of a recursive listing. Zero means no limit.
	RangeBytes int64
	// Log receives failures of the server itself. The zero value drops them.
	Log zerolog.Logger
}

// Server answers etcd's v2 API. Its methods may be called from many goroutines.
type Server struct {
	config   Config
	started  time.Time
	draining context.Context
	drain    context.CancelFunc
	serving  *serving.Gate
	leaders  *leaders.Leaders
	lines    lines
	handler  http.Handler
}

// New makes a server. Drain must be called in the end.
func New(config Config) *Server {
	s := &Server{config: config, started: time.Now(), lines: newLines()}
	s.draining, s.drain = context.WithCancel(context.Background())
	s.serving, s.leaders = serving.NewGate(s.draining, config.Condition), leaders.New(config.Cluster, true)
	go s.leaders.Run(s.draining)
	mux := http.NewServeMux()
	mux.HandleFunc(keysPrefix, s.serveKeys)
	mux.HandleFunc(keysPrefix+"/", s.serveKeys)
	mux.HandleFunc(membersPrefix, s.serveMembers)
	mux.HandleFunc(membersPrefix+"/", s.serveMembers)
	mux.HandleFunc("/v2/machines", s.serveMachines)
	mux.HandleFunc("/v2/stats/self", s.serveSelf)
	mux.HandleFunc("/v2/auth/", s.serveAuth)
	// A page of another site, in the browser of who may reach this port, cannot
	// change anything: etcd lets any.
	s.handler = http.NewCrossOriginProtection().Handler(mux)
	return s
}

// Mount serves the API on a mux, under /v2/.
func (s *Server) Mount(mux *http.ServeMux) { mux.Handle("/v2/", s) }

// ServeHTTP answers a request for a path under /v2/.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.handler.ServeHTTP(w, r) }

// Drain ends all waits, those that begin later too. Call it before the HTTP
// server's Shutdown, which would wait for them.
func (s *Server) Drain() { s.drain() }

// serveKeys answers /v2/keys.
func (s *Server) serveKeys(w http.ResponseWriter, r *http.Request) {
	if !allowed(w, r, "HEAD", "GET", "PUT", "POST", "DELETE") {
		return
	}
	s.nameCluster(w)
	if aside := s.serving.Aside(); aside != nil { // after status 500, clients try their next endpoint
		fail(codeRaftInternal, "conclave: "+aside.Error(), 0).write(w)
		return
	}
	req, wrong := parse(r)
	if wrong != nil {
		wrong.write(w)
		return
	}
	if err := s.count(r, req); err != nil {
		s.explain(r.Context(), err).write(w)
		return
	}
	if req.wait {
		s.wait(w, r, req)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	in, err := s.space(ctx)
	if err != nil {
		s.explain(ctx, err).write(w)
		return
	}
	answer, index, err := s.do(ctx, in, req)
	if err != nil {
		s.explain(ctx, err).write(w)
		return
	}
	s.head(w, in, index)
	if answer.created() {
		w.WriteHeader(http.StatusCreated)
	}
	if req.noValue && answer.puts() {
		answer.Node, answer.PrevNode = nil, nil
	}
	_ = json.NewEncoder(w).Encode(answer)
}

// MayHold reports whether a path may be that of a renewal or a release.
func MayHold(path string) bool { return strings.HasPrefix(path, keysPrefix) }

// count counts a request against the node's budget. A client keeps a lock by a refresh or by a put that compares,
// and releases it by a delete.
func (s *Server) count(r *http.Request, req *request) error {
	account := budget.AccountOf(r.Context())
	share := func() string { return strconv.FormatUint(uint64(s.config.Rights.KnownMapping(r.Context())), 10) }
	if req.wait {
		return account.Stream(share(), 0)
	}
	renews := req.refresh || req.ttl != nil && (req.prevValue != "" || req.prevIndex != 0)
	return account.Admit(len(req.path)+len(req.value)+len(req.prevValue), share, renews || req.method == http.MethodDelete)
}

// do carries a request out and returns the answer and the index that it shows.
func (s *Server) do(ctx context.Context, in *space, req *request) (*event, int64, error) {
	switch req.method {
	case http.MethodPut:
		return in.put(req).run(ctx)
	case http.MethodPost:
		leave, err := s.lines.enter(ctx, in.where.Name+req.path)
		if err != nil {
			return nil, 0, err
		}
		defer leave()
		return in.post(req).run(ctx)
	case http.MethodDelete:
		return in.remove(req).run(ctx)
	default:
		return in.get(ctx, req)
	}
}

// nameCluster says in the header which cluster answers.
func (s *Server) nameCluster(w http.ResponseWriter) {
	w.Header().Set("X-Etcd-Cluster-Id", hexID(s.config.Cluster.RaftView(0).ClusterID))
}

// head says in the header what the answer shows.
func (s *Server) head(w http.ResponseWriter, in *space, index int64) {
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("X-Etcd-Index", strconv.FormatInt(index, 10))
	for _, shard := range s.config.Cluster.Status().Shards {
		if shard.Shard == in.where.Shard {
			remote := s.config.Cluster.RaftView(shard.Shard).RemoteIndex
			h.Set("X-Raft-Index", strconv.FormatUint(max(shard.Applied, remote, in.index), 10))
			h.Set("X-Raft-Term", strconv.FormatUint(shard.Term, 10))
		}
	}
}

// hexID is an id as etcd writes it.
func hexID(id uint64) string { return strconv.FormatUint(id, 16) }

// allowed answers a request with another method than these.
func allowed(w http.ResponseWriter, r *http.Request, methods ...string) bool {
	for _, method := range methods {
		if r.Method == method {
			return true
		}
	}
	w.Header().Set("Allow", strings.Join(methods, ","))
	http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
	return false
}

// Cluster is what the API needs of the cluster that this node belongs to.
type Cluster interface {
	// Namespace finds where a namespace lives.
	Namespace(ctx context.Context, name string) (api.Namespace, error)
	// Propose has a command applied and returns what it gave.
	Propose(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error)
	// Query answers a question from this node's replica.
	Query(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error)
	// Watch begins a watch of keys on this node's replica.
	Watch(ctx context.Context, shard uint64, req feed.WatchRequest) (*feed.Watcher, error)
	// RaftView is how this node stands in a shard; it is cheap.
	RaftView(shard uint64) cluster.RaftView
	// Stale reports whether this node cannot confirm that its replica of a shard is current.
	Stale(shard uint64) bool
	// Status is how this node sees itself and its shards; it asks nobody.
	Status() cluster.Status
	// EtcdURLs returns the URLs of a node for etcd's clients.
	EtcdURLs(node *logv1.Node) []string
}
