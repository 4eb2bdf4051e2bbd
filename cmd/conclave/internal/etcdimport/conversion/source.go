package conversion

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/etcddata"
	"github.com/conclavehq/conclave/internal/etcd/boltfile"
)

// restoredSource describes a snapshot, without the members.
func restoredSource(data *etcddata.Data) api.Source {
	revision := data.File.Revision
	return api.Source{
		Label: fmt.Sprintf("an etcd snapshot of revision %d", revision), Position: []uint64{0, 0, uint64(revision)},
		// A snapshot has no time. Revisions never overtake the clock, so this one is early enough.
		Converted: true, Restored: true, Made: revision,
	}
}

// directorySource describes a data directory.
func directorySource(cfg *cluster.Config, data *etcddata.Data) (source api.Source, err error) {
	if data.Removed && !cfg.ForceNewCluster {
		return source, errors.New("this member was removed from its etcd cluster, so its data is out of date: add it with `conclave member add` " +
			"and an empty directory, or serve this data as a new cluster with --force-new-cluster")
	}
	source = restoredSource(data)
	if !data.Restored {
		source.Label = fmt.Sprintf("etcd's data at revision %d (Raft term %d, index %d)", data.File.Revision, data.Term, data.Index)
		source.Position = []uint64{data.Term, data.Index, uint64(data.File.Revision)}
		// The other members may have continued without this one.
		source.Restored = cfg.ForceNewCluster
	}
	source.Origin = data.ClusterID
	source.Members, err = members(cfg, data.Members)
	return source, err
}

// members returns the founders: the members of the etcd cluster that vote and have started. The
// only member of a cluster takes its name and URL from the settings.
func members(cfg *cluster.Config, all []boltfile.Member) ([]api.Founder, error) {
	self := []api.Founder{{Name: cfg.Name, URL: cfg.AdvertisePeerURL}}
	if cfg.ForceNewCluster {
		return self, nil
	}
	var voters []api.Founder
	var names []string
	for _, m := range all {
		switch {
		case m.Learner && m.Name == cfg.Name:
			return nil, fmt.Errorf("member %q is a learner: convert the voting members, then add this one with `conclave member add --learner` and an empty directory", m.Name)
		case m.Learner || m.Name == "" || len(m.PeerURLs) == 0:
			cfg.Log.Warn().Msgf("etcd's member %x (%s) is a learner or has never started, so it is skipped: add it again with `conclave member add`",
				m.ID, strings.Join(m.PeerURLs, ","))
		case slices.Contains(names, m.Name):
			return nil, fmt.Errorf("two members of the etcd cluster have the name %q: restart them as etcd with distinct --name values first", m.Name)
		default:
			voters, names = append(voters, api.Founder{Name: m.Name, URL: m.PeerURLs[0]}), append(names, m.Name)
		}
	}
	switch {
	case len(voters) <= 1 && (len(all) <= 1 || slices.Contains(names, cfg.Name)):
		return self, nil
	case !slices.Contains(names, cfg.Name):
		slices.Sort(names)
		return nil, fmt.Errorf("the members of the etcd cluster are %s, and this node is %q: set --name to its name in etcd", strings.Join(names, ", "), cfg.Name)
	}
	return voters, nil
}
