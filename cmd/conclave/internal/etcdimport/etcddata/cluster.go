package etcddata

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/conclavehq/conclave/internal/etcd/boltfile"
)

// cluster is what etcd keeps, or once kept, in its v2 store: the members and the v2 keys.
type cluster struct {
	members map[uint64]boltfile.Member
	removed map[uint64]bool
	v2Keys  map[string]bool
}

// readCluster returns the state after the last entry of a log. Since etcd 3.6, the database has
// the members. Before, the v2 store in the snap file is authoritative, and the database may have
// members of the past, such as those of the cluster whose snapshot was restored.
func readCluster(snapDir string, meta boltfile.Meta, log *raftLog) (*cluster, error) {
	c := &cluster{members: map[uint64]boltfile.Member{}, removed: map[uint64]bool{}, v2Keys: map[string]bool{}}
	from := log.snapshot.GetIndex()
	inDatabase := meta.StorageVersion != "" && !log.restored()
	if from > 0 {
		path := filepath.Join(snapDir, fmt.Sprintf("%016x-%016x.snap", log.snapshot.GetTerm(), from))
		err := recovered(func() error { return c.load(path) })
		switch {
		case errors.Is(err, os.ErrNotExist):
			inDatabase = true
		case err != nil && !inDatabase:
			return nil, fmt.Errorf("%w: %s: %w", ErrReplay, path, err)
		}
	}
	if inDatabase {
		from = meta.Index
		clear(c.members)
		for _, member := range meta.Members {
			c.members[member.ID] = member
		}
		for _, id := range meta.Removed {
			c.removed[id] = true
		}
	}
	for _, member := range meta.Members {
		if c.members[member.ID].Name == "" { // etcdutl writes names only to the database
			c.rename(member.ID, member.Name)
		}
	}
	for _, r := range log.requests {
		if r.index <= from {
			continue
		}
		if err := c.apply(r); err != nil {
			return nil, fmt.Errorf("%w: entry %d: %w", ErrReplay, r.index, err)
		}
	}
	return c, nil
}

// v2Node is a key or a directory of the v2 store.
type v2Node struct {
	Path, Value string
	Children    map[string]v2Node
}

// load reads the v2 store in a snap file.
func (c *cluster) load(path string) error {
	snapshot, err := snap.Read(zap.NewNop(), path)
	if err != nil {
		return err
	}
	var store struct{ Root v2Node }
	if err := json.Unmarshal(snapshot.GetData(), &store); err != nil {
		return err
	}
	internal := store.Root.Children["0"]
	for name, node := range internal.Children["members"].Children {
		var member boltfile.Member
		if member.ID, err = strconv.ParseUint(name, 16, 64); err != nil {
			return err
		}
		for _, part := range node.Children { // attributes and raftAttributes
			if err := json.Unmarshal([]byte(part.Value), &member); err != nil {
				return err
			}
		}
		c.members[member.ID] = member
	}
	for name := range internal.Children["removed_members"].Children {
		id, err := strconv.ParseUint(name, 16, 64)
		if err != nil {
			return err
		}
		c.removed[id] = true
	}
	c.addV2Keys(store.Root.Children["1"])
	return nil
}

func (c *cluster) addV2Keys(node v2Node) {
	if node.Path != "" && node.Children == nil {
		c.v2Keys[node.Path] = true
	}
	for _, child := range node.Children {
		c.addV2Keys(child)
	}
}

func (c *cluster) apply(r request) error {
	switch {
	case r.change != nil:
		return c.change(r.change)
	case r.v2 != nil:
		return c.applyV2(r.v2)
	case r.v3.GetClusterMemberAttrSet() != nil:
		set := r.v3.GetClusterMemberAttrSet()
		c.rename(set.GetMember_ID(), set.GetMemberAttributes().GetName())
	}
	return nil
}

func (c *cluster) applyV2(r *v2Request) error {
	parts := strings.Split(r.path, "/")
	switch {
	case r.method == "PUT" && len(parts) == 5 && strings.HasPrefix(r.path, "/0/members/") && parts[4] == "attributes":
		id, err := strconv.ParseUint(parts[3], 16, 64)
		if err != nil {
			return err
		}
		var published boltfile.Member
		if err := json.Unmarshal([]byte(r.value), &published); err != nil {
			return err
		}
		c.rename(id, published.Name)
	case !strings.HasPrefix(r.path, "/1/"):
	case r.method == "PUT", r.method == "POST":
		c.v2Keys[r.path] = true
	case r.method == "DELETE":
		maps.DeleteFunc(c.v2Keys, func(key string, _ bool) bool { return key == r.path || strings.HasPrefix(key, r.path+"/") })
	}
	return nil
}

func (c *cluster) rename(id uint64, name string) {
	if member, found := c.members[id]; found {
		member.Name = name
		c.members[id] = member
	}
}

// change applies a membership change. The log also has changes that etcd rejected when it
// applied them; they are skipped.
func (c *cluster) change(change *raftpb.ConfChange) error {
	id := change.GetNodeId()
	member, exists := c.members[id]
	if change.GetType() == raftpb.ConfChangeRemoveNode {
		if exists {
			delete(c.members, id)
			c.removed[id] = true
		}
		return nil
	}
	var wanted struct {
		boltfile.Member
		Promote bool `json:"isPromote"`
	}
	if err := json.Unmarshal(change.GetContext(), &wanted); err != nil {
		return err
	}
	update := change.GetType() == raftpb.ConfChangeUpdateNode
	switch {
	case c.removed[id], exists != (update || wanted.Promote):
		return nil
	case wanted.Promote:
		member.Learner = false
	case c.urlTaken(id, wanted.PeerURLs):
		return nil
	case update:
		member.PeerURLs = wanted.PeerURLs
	default:
		member = wanted.Member
	}
	c.members[id] = member
	return nil
}

// urlTaken reports whether a member other than id has one of the URLs.
func (c *cluster) urlTaken(id uint64, urls []string) bool {
	for _, other := range c.members {
		if other.ID != id && slices.ContainsFunc(urls, func(url string) bool { return slices.Contains(other.PeerURLs, url) }) {
			return true
		}
	}
	return false
}

// knows reports whether id is or was a member.
func (c *cluster) knows(id uint64) bool {
	_, found := c.members[id]
	return found || c.removed[id]
}

func (c *cluster) sorted() []boltfile.Member {
	return slices.SortedFunc(maps.Values(c.members), func(a, b boltfile.Member) int { return cmp.Compare(a.ID, b.ID) })
}
