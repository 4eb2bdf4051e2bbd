package rpc

import (
	"net/http"
	"time"

	"connectrpc.com/grpchealth"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/inspect"
)

// Config configures a Server.
type Config struct {
	// Rights identifies the callers, and carries out what they may do.
	Rights *auth.Guard

	// Cluster replaces Rights in tests. Default: Rights.
	Cluster Cluster

	// Hosts are the names under which clients know this node, for web browsers. If there are
	// AnsweredHosts, HTTP requests for other names are refused.
	Hosts, AnsweredHosts []string

	// Origins are the sites whose pages may send requests; "*" is all.
	Origins []string

	// Version is this program's version, for /version and the status.
	Version string

	// Clock is the Cluster's, nil for the machine's.
	Clock *cluster.Clock
	// Now returns the time by which schedules fire. Default: Clock.Now.
	Now func() time.Time

	// Versions are further fields of /version.
	Versions map[string]string

	// Registry receives the server's own metrics, unless it is nil.
	Registry prometheus.Registerer

	// Metrics serves /metrics, unless it is nil.
	Metrics http.Handler

	// Sampler, Series and Keys provide what InspectService reads in the background. Required for that
	// service.
	Sampler *inspect.Sampler
	Series  *inspect.Series
	Keys    *inspect.KeyCounter

	// Console serves /console/, unless it is nil.
	Console http.Handler

	// Also mounts further handlers on the client port, unless it is nil.
	Also func(*http.ServeMux)

	// AlsoServices are the gRPC services among them, for reflection.
	AlsoServices []string

	// AlsoHolds reports whether one of their paths is for renewals or releases. It may be nil.
	AlsoHolds func(path string) bool

	// Budget bounds what all clients take together. Default: budget.Default.
	Budget *budget.Node

	// Problems returns a sentence for each problem of this node other than shards
	// without a leader. They appear in the status and make the node unready. May be
	// nil.
	Problems func() []string

	// Condition returns the node's condition. While that is aside, clients are sent to other nodes. It may be nil.
	Condition func() condition.Condition

	// Probes has the checks behind /livez and /readyz.
	Probes Probes

	// Log receives failures of the server itself. Errors of clients are logged at
	// debug level only. The zero value discards everything.
	Log zerolog.Logger
}

// servedAside are the calls with which operators inspect a node that is aside.
var servedAside = []string{
	procedures.GetStatus.Path, procedures.ListMembers.Path, procedures.GetClusterView.Path, procedures.GetPlacement.Path,
	procedures.GetUpgrade.Path, procedures.Login.Path, procedures.GetAuth.Path, procedures.GetPermissions.Path,
	"/" + grpchealth.HealthV1ServiceName + "/Check",
}

// Limits on what goes over the wire in one message.
const (
	// maxReadBytes bounds a request after decompression.
	maxReadBytes = 4 << 20
	// maxSendBytes bounds a response: 8 MiB of jobs, in base64 at worst.
	maxSendBytes = 32 << 20
	// compressFrom is the size above which compressing saves more than it costs.
	compressFrom = 16 << 10
)
