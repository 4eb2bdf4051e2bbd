package rpc

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
)

// Probes has what /livez and /readyz check beyond the status of the cluster. A check without its
// function passes.
type Probes struct {
	// Read reads from all of this node's replicas.
	Read func(ctx context.Context, read api.ReadOptions) error
	// ReadSystem reads linearizably from the system shard only. With placement, it replaces the
	// linearizable Read except for /readyz?shards.
	ReadSystem func(ctx context.Context) error
	// Responsive returns an error if a replica has been unresponsive for long. While the node is aside, it
	// replaces the serializable Read, which may or may not block on a disk that hangs.
	Responsive func() error
	// Corrupt reports whether a replica of this node is quarantined.
	Corrupt func() bool
	// UnreadyLearner makes /readyz fail on a learner, as in etcd. Otherwise only
	// /readyz/non_learner does.
	UnreadyLearner bool
}

const (
	// probeTimeout limits the reads of one probe.
	probeTimeout = 4 * time.Second
	// leaderCheckInterval is how often a probe that waits checks that the shards still have leaders.
	leaderCheckInterval = 100 * time.Millisecond
)

// probe is one of etcd's health checks. run returns its problems.
type probe struct {
	name string
	run  func(ctx context.Context, status cluster.Status) []string
}

const nonLearner = "non_learner"

func (s *Server) mountProbes() {
	serializable := probe{"serializable_read", s.checkLocalRead}
	for path, probes := range map[string][]probe{
		"/livez": {serializable},
		"/readyz": {
			{"data_corruption", s.checkCorruption}, serializable, {"linearizable_read", s.checkQuorumRead}, {nonLearner, checkVoter},
		},
	} {
		s.mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			status := s.core.cluster.Status()
			chosen := slices.DeleteFunc(slices.Clone(probes), func(p probe) bool {
				return slices.Contains(r.URL.Query()["exclude"], p.name) ||
					p.name == nonLearner && status.IsLearner() && !s.config.Probes.UnreadyLearner
			})
			if path == "/readyz" && r.URL.Query().Has("shards") {
				chosen = append(chosen, probe{"shards", s.checkReplicas})
			}
			result := runProbes(r.Context(), status, chosen)
			if path == "/readyz" {
				s.readyz(w, r, status, result)
				return
			}
			result.write(w, r)
		})
		for _, p := range probes {
			s.mux.HandleFunc("GET "+path+"/"+p.name, func(w http.ResponseWriter, r *http.Request) {
				runProbes(r.Context(), s.core.cluster.Status(), []probe{p}).write(w, r)
			})
		}
	}
}

func (s *Server) checkCorruption(context.Context, cluster.Status) []string {
	if corrupt := s.config.Probes.Corrupt; corrupt != nil && corrupt() {
		return []string{"a replica of this node is damaged and quarantined; see `conclave status`"}
	}
	return nil
}

// checkLocalRead passes while the node stops, so that a liveness probe does not interrupt that.
func (s *Server) checkLocalRead(ctx context.Context, _ cluster.Status) []string {
	if responsive := s.config.Probes.Responsive; responsive != nil && s.nodes.edge.Aside() != nil {
		return readFailure(responsive())
	}
	if problems := s.read(ctx, api.ReadOptions{Serializable: true}); !s.nodes.edge.Draining() {
		return problems
	}
	return nil
}

func (s *Server) checkQuorumRead(ctx context.Context, status cluster.Status) []string {
	if problems := s.nodes.unavailable(status); len(problems) > 0 || s.nodes.edge.Draining() {
		return problems
	}
	done := make(chan []string, 1)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		if read := s.config.Probes.ReadSystem; status.Placed && read != nil {
			done <- readFailure(read(ctx))
		} else {
			done <- s.read(ctx, api.ReadOptions{})
		}
	}()
	ticker := time.NewTicker(leaderCheckInterval)
	defer ticker.Stop()
	for {
		select {
		case problems := <-done:
			return problems
		case <-ticker.C: // the read would wait for a new leader
			if problems := s.nodes.unavailable(s.core.cluster.Status()); len(problems) > 0 {
				cancel()
				<-done
				return problems
			}
		}
	}
}

// checkReplicas requires that this node's voting data replicas have leaders and have caught up, so
// that a rolling restart can go on. Without placement, checkQuorumRead has checked that.
func (s *Server) checkReplicas(ctx context.Context, status cluster.Status) (problems []string) {
	if !status.Placed {
		return nil
	}
	votes := map[uint64]bool{}
	for _, shard := range s.core.cluster.Placement().Shards {
		votes[shard.ID] = slices.ContainsFunc(shard.Replicas, func(r api.PlacedReplica) bool { return r.Node == status.Name && r.Role == "voting" })
	}
	for _, shard := range status.Shards {
		switch {
		case !placed(status, shard) || shard.Remote && !votes[shard.Shard]:
		case shard.Leader == "":
			problems = append(problems, noPlacedLeader(shard.Shard))
		case shard.Remote:
			problems = append(problems, fmt.Sprintf("this node's replica of shard %d has not caught up", shard.Shard))
		}
	}
	if len(problems) > 0 {
		return problems
	}
	return s.read(ctx, api.ReadOptions{})
}

func (s *Server) read(ctx context.Context, how api.ReadOptions) []string {
	if read := s.config.Probes.Read; read != nil {
		return readFailure(read(ctx, how))
	}
	return nil
}

func readFailure(err error) []string {
	if err != nil {
		return []string{"a read failed: " + err.Error()}
	}
	return nil
}

func checkVoter(_ context.Context, status cluster.Status) []string {
	if status.IsLearner() {
		return []string{"not supported for learner"} // etcd's text
	}
	return nil
}

// readiness is the result of a probe. As JSON, it is the response of /readyz.
type readiness struct {
	Ready    bool         `json:"ready"`
	Problems []string     `json:"problems"`
	Shards   []shardState `json:"shards"`

	// details are the lines of ?verbose; failed is set if they include a failed check.
	details []string
	failed  bool
}

type shardState struct {
	Shard    uint64 `json:"shard"`
	Leader   string `json:"leader"`
	IsLeader bool   `json:"isLeader"`
	Applied  uint64 `json:"appliedIndex"`
	Remote   bool   `json:"remote,omitempty"`
}

func runProbes(ctx context.Context, status cluster.Status, probes []probe) *readiness {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	result := &readiness{Problems: []string{}}
	for _, p := range probes {
		line := "[+]" + p.name + " ok"
		if problems := p.run(ctx, status); len(problems) > 0 {
			line = "[-]" + p.name + " failed: " + strings.Join(problems, "; ")
			result.Problems, result.failed = append(result.Problems, problems...), true
		}
		result.details = append(result.details, line)
	}
	result.Ready = !result.failed
	return result
}

// readyz adds what only /readyz reports: a stop in progress, and the shards.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request, status cluster.Status, result *readiness) {
	if s.nodes.edge.Draining() {
		result.Ready, result.Problems = false, append([]string{stopping}, result.Problems...)
		result.details = append(result.details, stopping)
	}
	result.Shards = []shardState{}
	for _, shard := range status.Shards {
		result.Shards = append(result.Shards, shardState{shard.Shard, shard.Leader, shard.IsLeader, shard.Applied, shard.Remote})
		if r.URL.Query().Has("verbose") {
			state := fmt.Sprint("applied ", shard.Applied)
			if shard.Remote {
				state = "remote"
			}
			result.details = append(result.details, fmt.Sprintf("shard %d: led by %s, %s", shard.Shard, cmp.Or(shard.Leader, "nobody"), state))
		}
	}
	if strings.Contains(r.Header.Get("Accept"), "application/json") {
		asJSON(w, result.code(), result)
		return
	}
	result.write(w, r)
}

func (r *readiness) code() int {
	if r.Ready {
		return http.StatusOK
	}
	return http.StatusServiceUnavailable
}

// write responds as etcd does: "ok", with a line for each check if one failed or ?verbose is set.
func (r *readiness) write(w http.ResponseWriter, req *http.Request) {
	lines := r.Problems
	if r.failed || req.URL.Query().Has("verbose") {
		lines = r.details
	}
	if r.Ready {
		lines = append(lines, "ok")
	}
	plain(w, r.code(), strings.Join(lines, "\n")+"\n")
}
