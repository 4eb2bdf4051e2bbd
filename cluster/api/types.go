package api

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/conclavehq/conclave/internal/net/budget"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// SystemShard is the Raft shard that has the nodes, the namespaces and the users.
const SystemShard = 1

// The default namespace exists from the start, and has the lowest ID.
const (
	DefaultNamespace   = "default"
	DefaultNamespaceID = 1
)

// Peer is a member in the operator's configuration.
type Peer struct {
	// Name is the node's name, unique in the cluster.
	Name string
	// URL is the URL of its peer port, e.g. "http://host:7401".
	URL string
}

// Namespace is a namespace and the shard that has it.
type Namespace struct {
	Name  string
	ID    uint32
	Shard uint64
}

// ReadOptions sets how current the result of a query must be.
type ReadOptions struct {
	// Serializable answers from a replica's state without a quorum. Otherwise the result
	// is linearizable: it reflects everything acknowledged before the call.
	Serializable bool
	// MinIndex is the log index, e.g. of a Result, that the result must include.
	MinIndex uint64
	// Turns, if set, has the queries read in a turn, which begins after they have waited for the leader.
	Turns *budget.Turns
}

// ShardStatus is a node's view of one shard.
type ShardStatus struct {
	Shard   uint64
	Applied uint64
	Term    uint64
	// Epoch is the term of the last leader that claimed the shard.
	Epoch uint64
	// Leader is the name of the leading node, empty if unknown. IsLeader reports
	// whether the node itself leads.
	Leader   string
	IsLeader bool
	// Elections is how many leaders this node has seen since it started.
	Elections uint64
	// Committed is the last index that the node knows to be committed. It is 0 for another node.
	Committed uint64
	// Remote is set if the node has no replica that serves the shard. Only Term and the leader are known then.
	Remote bool
}

// Outcome is the outcome of one of the commands given to ProposeAll.
type Outcome struct {
	// Index is the command's index in the slice given to ProposeAll.
	Index  int
	Result *logv1.Result
	Err    error
}

// FormatID returns a cluster ID or an incarnation as it appears in headers, logs and file names.
func FormatID(id uint64) string { return fmt.Sprintf("%016x", id) }

// ParseID is the inverse of FormatID.
func ParseID(s string) (uint64, error) { return strconv.ParseUint(s, 16, 64) }

// callTimeout is the timeout of calls whose context has no deadline.
const callTimeout = 10 * time.Second

// WithDefaultTimeout adds a timeout of ten seconds to a context without a deadline.
func WithDefaultTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, callTimeout)
}

// PeerAddress returns the address in a peer URL as the transport and the dialer take it:
// the host and port, after https:// if the node needs TLS.
func PeerAddress(raw string) (address string, err error) {
	u, err := url.Parse(raw)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.Port() == "" {
		return "", fmt.Errorf("a peer URL must look like http://host:7401 or https://host:7401, not %q", raw)
	}
	if u.Scheme == "https" {
		return "https://" + u.Host, nil
	}
	return u.Host, nil
}

// PeerHost returns the host name in a peer URL, or "" if the URL is invalid.
func PeerHost(raw string) string {
	u, err := url.Parse(raw)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// HasUnknown reports whether a message has a field that this version does not know, at any depth.
func HasUnknown(m protoreflect.Message) bool {
	found := len(m.GetUnknown()) > 0
	m.Range(func(d protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case d.Message() == nil || d.IsMap():
		case d.IsList():
			for i := range v.List().Len() {
				found = found || HasUnknown(v.List().Get(i).Message())
			}
		default:
			found = found || HasUnknown(v.Message())
		}
		return !found
	})
	return found
}
