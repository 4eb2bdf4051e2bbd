package etcdv2

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cluster"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

const membersPrefix = "/v2/members"

// unchangeable is what those are told who want to change the members.
const unchangeable = "conclave: to change the membership, use the etcd v3 API or conclave member"

type member struct {
	ID         string   `json:"id"`
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
}

// known reports whether a request comes from a user, if there are users, and otherwise rejects it.
// It needs no namespace, and usually no quorum.
func (s *Server) known(w http.ResponseWriter, r *http.Request) bool {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	if _, err := s.config.Rights.Viewer(ctx); err != nil {
		s.explain(ctx, err).write(w)
		return false
	}
	return true
}

// serveMembers lists the members, and tells which one leads.
func (s *Server) serveMembers(w http.ResponseWriter, r *http.Request) {
	if !allowed(w, r, "GET", "POST", "DELETE", "PUT") || !s.known(w, r) {
		return
	}
	s.nameCluster(w)
	if r.Method != http.MethodGet {
		// Of the statuses that etcd's clients know it is the one whose message
		// they show.
		say(w, http.StatusConflict, unchangeable)
		return
	}
	switch strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, membersPrefix), "/") {
	case "":
		members := []member{}
		for _, n := range s.nodes() {
			members = append(members, s.member(r, n))
		}
		answer(w, map[string][]member{"members": members})
	case "leader":
		leader := s.leader(r)
		for _, n := range s.nodes() {
			if s.idOf(n) == leader {
				answer(w, s.member(r, n))
				return
			}
		}
		say(w, http.StatusServiceUnavailable, "During election")
	default:
		say(w, http.StatusNotFound, "Not found")
	}
}

// serveMachines lists where clients reach the members.
func (s *Server) serveMachines(w http.ResponseWriter, r *http.Request) {
	if !allowed(w, r, "GET", "HEAD") || !s.known(w, r) {
		return
	}
	var urls []string
	for _, n := range s.nodes() {
		urls = append(urls, s.clientURLs(r, n)...)
	}
	slices.Sort(urls)
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = w.Write([]byte(strings.Join(urls, ", ")))
}

// self is how this node stands. What etcd counts beside is not counted here.
type self struct {
	Name       string    `json:"name"`
	ID         string    `json:"id"`
	State      string    `json:"state"`
	StartTime  time.Time `json:"startTime"`
	LeaderInfo struct {
		Leader string `json:"leader"`
	} `json:"leaderInfo"`
}

func (s *Server) serveSelf(w http.ResponseWriter, r *http.Request) {
	if !allowed(w, r, "GET") || !s.known(w, r) {
		return
	}
	view := s.config.Cluster.RaftView(s.shard(r))
	out := self{Name: s.config.Cluster.Status().Name, ID: hexID(view.MemberID), State: "StateFollower", StartTime: s.started}
	if view.LeaderID == view.MemberID {
		out.State = "StateLeader"
	}
	if view.LeaderID != 0 {
		out.LeaderInfo.Leader = hexID(view.LeaderID)
	}
	answer(w, out)
}

// serveAuth says whether there are users. They are managed elsewhere.
func (s *Server) serveAuth(w http.ResponseWriter, r *http.Request) {
	if !allowed(w, r, "GET", "PUT", "DELETE") {
		return
	}
	s.nameCluster(w)
	switch {
	case r.Method != http.MethodGet:
		say(w, http.StatusConflict, "conclave: to manage users, use the etcd v3 API or conclave user")
	case r.URL.Path == "/v2/auth/enable":
		answer(w, map[string]bool{"enabled": s.config.Guarded != nil && s.config.Guarded()})
	case r.URL.Path == "/v2/auth/users":
		answer(w, map[string][]string{"users": nil})
	case r.URL.Path == "/v2/auth/roles":
		answer(w, map[string][]string{"roles": nil})
	default:
		say(w, http.StatusNotFound, "Not found")
	}
}

// nodes are the members on record, by name.
func (s *Server) nodes() []*logv1.Node {
	nodes := slices.Clone(s.config.Cluster.Status().Members)
	slices.SortFunc(nodes, func(a, b *logv1.Node) int { return strings.Compare(a.GetName(), b.GetName()) })
	return nodes
}

// clientURLs returns a node's addresses of the kind that the request came in on.
func (s *Server) clientURLs(r *http.Request, n *logv1.Node) []string {
	if s.config.OnEtcdPort != nil && s.config.OnEtcdPort(r.Context()) {
		return s.config.Cluster.EtcdURLs(n)
	}
	return n.GetClientUrls()
}

func (s *Server) member(r *http.Request, n *logv1.Node) member {
	m := member{ID: hexID(s.idOf(n)), Name: cluster.GivenName(n), PeerURLs: []string{n.GetPeerUrl()}, ClientURLs: s.clientURLs(r, n)}
	if m.ClientURLs == nil {
		m.ClientURLs = []string{}
	}
	return m
}

// idOf is the ID of a member.
func (s *Server) idOf(n *logv1.Node) uint64 {
	return cluster.MemberID(s.config.Cluster.Status().ClusterID, n.GetReplicaId())
}

// leader is the member that leads the shown namespace; 0 if none is known.
func (s *Server) leader(r *http.Request) uint64 {
	return s.config.Cluster.RaftView(s.shard(r)).LeaderID
}

// shard is that of the shown namespace; 0 if it is not known.
func (s *Server) shard(r *http.Request) uint64 {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	where, err := s.where(ctx)
	if err != nil {
		return 0
	}
	return where.Shard
}

// answer answers with JSON.
func answer(w http.ResponseWriter, body any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(body)
}

// say answers with a message, for calls that are not about keys.
func say(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	body, err := json.Marshal(map[string]string{"message": message})
	if err != nil {
		panic("etcdv2: a message cannot be encoded: " + err.Error())
	}
	_, _ = w.Write(body)
}
