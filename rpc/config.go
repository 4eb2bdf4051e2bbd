package rpc

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"connectrpc.com/grpchealth"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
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

	// Limits bound the calls of all clients together.
	Limits Limits
	// ConnectionsUsed returns the share of the node's connection limit that is in use. May be nil.
	ConnectionsUsed func() float64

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

// Limits bound the calls that all clients of a node together may have in progress.
// Beyond them, a call fails at once with OVERLOADED and a retry_after. The zero value
// has the default limits.
type Limits struct {
	// Unanswered calls over pipelines.
	Calls int64
	// Unary calls not over a pipeline, including those that wait. As many renewals and releases
	// are allowed in addition, and as many transactions that release.
	Unary int64
	// Waits over pipelines: calls that join a wait queue or wait for changes.
	Waits int64
	// Bytes of requests, for each of these three.
	Bytes int64
	// Watches of all kinds. As many presence streams are allowed in addition.
	Streams int64
}

// holderCalls keep or release what a session holds. They have their own limit, because waiters could
// otherwise cost the holder its session, or block the release that they wait for.
var holderCalls = []string{
	procedures.RenewLease.Path, procedures.RevokeLease.Path, procedures.ReleaseMutex.Path, procedures.ReleaseLocks.Path,
	procedures.Resign.Path, procedures.ExtendClaim.Path, procedures.AckJob.Path, procedures.NackJob.Path, procedures.BuryJob.Path,
	procedures.LeaveGroup.Path, procedures.YieldPartitions.Path, procedures.UpdateInstance.Path, procedures.DeregisterInstance.Path,
	procedures.CancelAcquire.Path, procedures.CancelLocks.Path, procedures.CancelCampaign.Path, procedures.CancelClaim.Path,
	procedures.CancelAwait.Path, procedures.CancelBarrier.Path, procedures.CancelRate.Path,
}

// servedAside are the calls with which operators inspect a node that is aside.
var servedAside = []string{
	procedures.GetStatus.Path, procedures.ListMembers.Path, procedures.GetClusterView.Path, procedures.GetPlacement.Path,
	procedures.GetUpgrade.Path, procedures.Login.Path, procedures.GetAuth.Path, procedures.GetPermissions.Path,
	"/" + grpchealth.HealthV1ServiceName + "/Check",
}

// isHolderTxn reports whether a request is a transaction that ends a claim, a hold or a term in any branch.
// These have a third limit, because their large values could crowd out renewals.
func isHolderTxn(request proto.Message) bool {
	txn, _ := request.(*conclavev1.TxnRequest)
	ends := func(op *conclavev1.TxnOp) bool {
		return op.GetAckJob() != nil || op.GetNackJob() != nil || op.GetReleaseLocks() != nil || op.GetResign() != nil || isHolderTxn(op.GetTxn())
	}
	return slices.ContainsFunc(txn.GetSuccess(), ends) || slices.ContainsFunc(txn.GetFailure(), ends)
}

func (l Limits) orDefaults() Limits {
	return Limits{
		Calls: cmp.Or(l.Calls, 256<<10),
		Unary: cmp.Or(l.Unary, 32<<10),
		Waits: cmp.Or(l.Waits, 256<<10),
		Bytes: cmp.Or(l.Bytes, 256<<20),

		Streams: cmp.Or(l.Streams, 256<<10),
	}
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
