package recovery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// This file decides whether a node may become a new cluster.

// combineAdvice is the recovery that loses least if no single survivor has everything.
const combineAdvice = "stop all survivors, combine their data with `conclave snapshot save --all FILE --data-dir DIR --data-dir DIR2`, and restore that file"

func rejectForce(format string, args ...any) error {
	return &api.ForceRejectedError{Reason: fmt.Sprintf(format, args...)}
}

// checkLoss fails if recovering from this node would lose writes that may still exist, unless the operator accepts that.
func (f *forcing) checkLoss(problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	text := strings.Join(problems, "; ")
	if f.opts.AcceptDataLoss {
		f.opts.Log.Warn().Msgf("continuing because of --accept-data-loss, although %s", text)
		return nil
	}
	return rejectForce("--force-new-cluster on this node could lose acknowledged writes, because %s. Recover from another survivor, or %s. "+
		"To recover from this node nevertheless, also set --accept-data-loss", text, combineAdvice)
}

// moved lists the members that this node last saw in another cluster, which may have newer data.
func (f *forcing) moved(last tables) (problems []string) {
	names, err := f.opts.Dir.Moved(f.id.ClusterID)
	if err != nil {
		return []string{err.Error()}
	}
	for _, node := range last.nodes {
		if slices.Contains(names, node.GetName()) && node.GetStage() != logv1.Node_STAGE_REMOVED {
			problems = append(problems, fmt.Sprintf("node %s was last seen in another cluster, which may have been restored from this one", node.GetName()))
		}
	}
	return problems
}

// behind lists the shards in which a reachable peer may have entries that this node lacks. reached has the peers' URLs.
func (f *forcing) behind(ctx context.Context, reached map[string]string, sources map[uint64]*source) (problems []string) {
	for _, name := range slices.Sorted(maps.Keys(reached)) {
		status, err := f.client.Status(ctx, reached[name])
		if err != nil {
			problems = append(problems, fmt.Sprintf("node %s is running, but did not report its logs (%v)", name, err))
		}
		for _, shard := range slices.Sorted(maps.Keys(sources)) {
			own, theirs := sources[shard].end, peers.ShardOf(status, shard)
			if theirs == nil {
				if peers.Quarantined(status, shard) {
					problems = append(problems, fmt.Sprintf("node %s has quarantined shard %d, whose log may be ahead", name, shard))
				}
				continue
			}
			end, known := f.client.LogEnd(ctx, reached[name], shard)
			if !known {
				end = replica.LogEnd{Term: own.Term, Index: theirs.GetAppliedIndex()}
			}
			if ahead(end, own) {
				problems = append(problems, fmt.Sprintf("node %s is ahead in shard %d (entry %d of term %d; this node has entry %d of term %d)",
					name, shard, end.Index, end.Term, own.Index, own.Term))
			}
		}
	}
	return problems
}

// checkLost fails if a majority of the nodes, or of the other nodes of a placed shard, can still
// respond. It returns the URLs of those that respond, and whether there is no other node.
func (f *forcing) checkLost(ctx context.Context, last tables) (running map[string]string, alone bool, err error) {
	urls, voters := make(map[string]string), make(map[string]bool)
	for _, name := range f.id.Members {
		urls[name], voters[name] = f.opts.configuredURL(name), true
	}
	for _, node := range last.nodes {
		name := node.GetName()
		urls[name] = node.GetPeerUrl()
		voters[name] = !catalog.IsLearner(node)
		if node.GetStage() == logv1.Node_STAGE_REMOVED {
			delete(urls, name)
			delete(voters, name)
		}
	}
	running = make(map[string]string)
	var reached []string
	votes, all := 0, 0
	for _, report := range f.probe(ctx, urls) {
		name, url, answer := report.Peer.Name, report.Peer.URL, report.Response
		if peers.Resuming(report.Err) { // it has no vote, but may have writes
			running[name] = url
		}
		if answer.GetFormerClusterId() == f.id.ClusterID {
			return nil, false, rejectForce("--force-new-cluster: node %q has already created a new cluster from this one: "+
				"join that one with an empty data directory, using the flags that `conclave member add` prints", answer.GetName())
		}
		if other := answer.GetClusterId(); answer.GetName() == name && other != 0 && other != f.id.ClusterID {
			return nil, false, rejectForce("--force-new-cluster: node %q is running at %s as a member of another cluster, %s, which may have been restored from this one: "+
				"join that one with an empty data directory, or stop it first", name, url, api.FormatID(other))
		}
		here := answer.GetClusterId() == f.id.ClusterID && answer.GetName() == name
		if here && name != f.id.Name {
			running[name], reached = url, append(reached, name)
		}
		if voters[name] {
			all++
			if here {
				votes++
			}
		}
	}
	slices.Sort(reached)
	if len(reached) > 0 && votes > all/2 {
		return nil, false, rejectForce("--force-new-cluster: %s can be reached, so the cluster has a quorum: start this node without the flag",
			strings.Join(reached, ", "))
	}
	for _, row := range last.rows {
		voters := votersOf(row)
		serving := slices.DeleteFunc(slices.Clone(reached), func(name string) bool { return !slices.Contains(voters, name) })
		if len(serving) > len(voters)/2 {
			return nil, false, rejectForce("--force-new-cluster: %s can be reached, and would continue to serve shard %d beside the new cluster: stop them first",
				strings.Join(serving, ", "), row.GetId())
		}
	}
	return running, len(urls) == 1, nil
}

// probe asks all nodes at once who they are. One that does not respond is also tried at its configured URL.
func (f *forcing) probe(ctx context.Context, urls map[string]string) []peers.Report {
	reports := make([]peers.Report, len(urls))
	var asking sync.WaitGroup
	for i, name := range slices.Sorted(maps.Keys(urls)) {
		r := &reports[i]
		if r.Peer.Name = name; name == f.id.Name {
			r.Response = &peerv1.IdentifyResponse{ClusterId: f.id.ClusterID, Name: name}
			continue
		}
		asking.Go(func() {
			for _, r.Peer.URL = range []string{urls[name], cmp.Or(f.opts.configuredURL(name), urls[name])} {
				if r.Response, r.Err = f.client.Identify(ctx, r.Peer.URL); r.Err == nil || peers.Resuming(r.Err) {
					return
				}
			}
		})
	}
	asking.Wait()
	return reports
}
