package conclave

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// ResourceRef identifies a resource of a namespace.
type ResourceRef struct {
	// Kind is mutex, election, queue, schedule, rate, counter, barrier, partition, service, session
	// or key.
	Kind string
	Name string
}

// Sentence is human-readable text, with typed parts that the caller formats.
type Sentence struct {
	// Depth is its indentation in an explanation.
	Depth int
	// Phrases are of the types string, ResourceRef, Card, time.Time, ZonedTime, time.Duration and
	// CommandLine.
	Phrases []any
}

// ZonedTime is a time of a schedule, with the name of the schedule's time zone.
type ZonedTime struct {
	Time time.Time
	Zone string
}

// CommandLine is a suggested command of the CLI, without the program's name and the namespace.
type CommandLine struct {
	// Command is the subcommand, such as "mutex break".
	Command string
	// Arguments are not quoted.
	Arguments []string
	// Rest follows the arguments, and has placeholders in capitals.
	Rest string
}

// Explanation describes what a resource is waiting for.
type Explanation struct {
	// Sentences is empty if nothing holds or waits for it.
	Sentences []Sentence
	// LastChange describes the last end or change of status in the history. It has no phrases if there is none.
	LastChange Sentence
	// RootBlockers are the mutexes that a mutex waits for, directly or not, and whose holders wait
	// for no other. Cycle is a wait-for cycle that it is in or waits for.
	RootBlockers, Cycle []string
	// Restricted reports that the user may not read some kinds of resources with this name, and
	// Truncated that there is more to explain than one response holds.
	Restricted, Truncated bool
}

// Explain describes the resources of all kinds that have a name. If part is not empty, it describes
// that job of the queue or instance of the service.
func (c *Client) Explain(ctx context.Context, name, part string) (*Explanation, error) {
	res, err := call.Read(ctx, c.calls, procedures.Explain, &conclavev1.ExplainRequest{Namespace: c.namespaceAddress(), Name: name, Part: part})
	if err != nil {
		return nil, withOp(err, "explain %q", name)
	}
	return &Explanation{
		Sentences: each(res.GetSentences(), sentenceFrom), RootBlockers: res.GetGraph().GetRootBlockers(), Cycle: res.GetGraph().GetCycle(),
		LastChange: sentenceFrom(res.GetLastChange()), Restricted: res.GetRestricted(), Truncated: res.GetTruncated(),
	}, nil
}

// Overview summarizes a namespace for an operator.
type Overview struct {
	ReadAt time.Time
	// Counts has the resources that the user may read. Keys are missing until the node has counted them.
	Counts []ResourceCount
	// Findings has the 20 most severe of TotalFindings.
	Findings      []Finding
	TotalFindings int64
	// Restricted reports that the user may not read all resources, so there may be more counts and findings.
	Restricted bool
	// Unexamined describes what was not examined, for any reason.
	Unexamined []string
}

// ResourceCount is the number of resources of one kind, or a lower bound if Truncated is set.
type ResourceCount struct {
	Kind      string
	Count     int64
	Truncated bool
}

// Finding is something that needs an operator's attention.
type Finding struct {
	// Kind is dead_jobs, no_worker, stuck_lock, wait_cycle, no_leader, no_instance, schedule_failing, schedule_missed,
	// stalled_queue, paused_queue, relay_stopped, relay_behind or rejected_rows; or, without a resource, size_quota or write_quota.
	Kind string
	// Critical reports that work has failed or cannot continue, rather than being delayed.
	Critical        bool
	Resource        ResourceRef
	Summary, Detail Sentence
	// Since is zero if unknown.
	Since time.Time
}

// Overview counts the resources of the client's namespace, and reports what needs attention.
func (c *Client) Overview(ctx context.Context) (*Overview, error) {
	res, err := call.Read(ctx, c.calls, procedures.GetOverview, &conclavev1.GetOverviewRequest{Namespace: c.namespaceAddress()})
	return overviewFrom(res, err)
}

// OverviewOf is Overview for any namespace.
func (c *Client) OverviewOf(ctx context.Context, namespace string) (*Overview, error) {
	var res *conclavev1.GetOverviewResponse
	// read would replace the namespace with the client's own.
	err := (&call.Attempts{Client: c.calls, Effect: call.Reads}).Run(ctx, func(at *call.Node, timeout time.Duration) (err error) {
		res, err = call.CallNode(ctx, c.calls, at, at.Quick, timeout, procedures.GetOverview, false, &conclavev1.GetOverviewRequest{Namespace: namespace})
		return err
	})
	return overviewFrom(res, err)
}

func overviewFrom(res *conclavev1.GetOverviewResponse, err error) (*Overview, error) {
	if err != nil {
		return nil, withOp(err, "get the overview")
	}
	return &Overview{
		ReadAt: res.GetReadAt().AsTime(), Findings: each(res.GetFindings(), findingFrom), TotalFindings: res.GetTotalFindings(),
		Restricted: res.GetRestricted(), Unexamined: res.GetUnexamined(),
		Counts: each(res.GetCounts(), func(n *conclavev1.ResourceCount) ResourceCount {
			return ResourceCount{Kind: kindName(n.GetKind()), Count: n.GetCount(), Truncated: n.GetTruncated()}
		}),
	}, nil
}

// ClusterView is one node's view of its cluster.
type ClusterView struct {
	// Node is the name of that node.
	Node      string
	Members   []MemberView
	HasQuorum bool
	// ShardsWithoutQuorum are the placed shards that have no quorum, although the cluster has one.
	ShardsWithoutQuorum []uint64
	// ToleratedFailures is how many more voters may fail without the loss of the quorum.
	ToleratedFailures int
	Problems          []string
	// Warnings need attention although the cluster still serves.
	Warnings []string
	// Now is the cluster time when the node responded.
	Now time.Time
	// LastBackup is when the newest confirmed backup of the cluster was taken, or zero if no member reports
	// one. LastBackupKnown reports that all members have responded, and that their versions report backups.
	LastBackup      time.Time
	LastBackupKnown bool
	// DiskReserves has the bytes that backups must leave free on the members' disks, by an opaque ID.
	DiskReserves map[string]int64
}

// MemberView is a member and its status.
type MemberView struct {
	Member
	// Lag is how many log entries it is behind the most advanced member.
	Lag uint64
	// Uptime is 0 and FreeBytes nil if the member did not report them.
	Uptime    time.Duration
	FreeBytes *int64
	// AvailableMemory and AvailableDisk are the bytes by which its state may grow before it rejects writes.
	// They are nil without a known limit.
	AvailableMemory, AvailableDisk *int64
	// Condition is empty if the member is well. Otherwise it is slow ("slow_disk", "slow_cpu", "slow_network"),
	// has stepped aside ("stale", "low_disk"), or cannot confirm that it is current ("unconfirmed").
	Condition string
	// LearnerLag is an age such that a learner has every write that was acknowledged earlier. It is 0 if unknown.
	LearnerLag time.Duration
}

// ClusterView returns the view of any node that responds. It needs no quorum.
func (c *Client) ClusterView(ctx context.Context) (*ClusterView, error) {
	res, err := call.Read(ctx, c.calls, procedures.GetClusterView, &conclavev1.GetClusterViewRequest{})
	if err != nil {
		return nil, withOp(err, "get the cluster's status")
	}
	return &ClusterView{
		Node: res.GetNode(), HasQuorum: res.GetHasQuorum(), ToleratedFailures: int(res.GetToleratedFailures()), Problems: res.GetProblems(),
		Warnings: res.GetWarnings(), Now: res.GetNow().AsTime(), LastBackup: timeFrom(res.GetLastBackup()), LastBackupKnown: res.GetLastBackupKnown(),
		DiskReserves: res.GetDiskReserves(), ShardsWithoutQuorum: res.GetShardsWithoutQuorum(),
		Members: each(res.GetMembers(), func(m *conclavev1.MemberView) MemberView {
			return MemberView{
				Member: memberFrom(m.GetMember()), Lag: m.GetLag(), Uptime: m.GetUptime().AsDuration(), FreeBytes: m.FreeBytes,
				AvailableMemory: m.AvailableMemoryBytes, AvailableDisk: m.AvailableDiskBytes, Condition: m.GetCondition(),
				LearnerLag: m.GetLearnerLag().AsDuration(),
			}
		}),
	}, nil
}

// timeFrom returns the zero time for an absent one.
func timeFrom(t *timestamppb.Timestamp) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.AsTime()
}

func kindName(kind conclavev1.ResourceKind) string {
	return strings.ToLower(strings.TrimPrefix(kind.String(), "RESOURCE_KIND_"))
}

func refFrom(ref *conclavev1.ResourceRef) ResourceRef {
	if ref == nil {
		return ResourceRef{}
	}
	return ResourceRef{Kind: kindName(ref.GetKind()), Name: ref.GetName()}
}

func findingFrom(f *conclavev1.Finding) Finding {
	return Finding{
		Kind: strings.ToLower(strings.TrimPrefix(f.GetKind().String(), "KIND_")), Critical: f.GetCritical(), Resource: refFrom(f.GetResource()),
		Summary: sentenceFrom(f.GetSummary()), Detail: sentenceFrom(f.GetDetail()), Since: timeFrom(f.GetSince()),
	}
}

func sentenceFrom(s *conclavev1.Sentence) Sentence {
	return Sentence{Depth: int(s.GetDepth()), Phrases: each(s.GetPhrases(), phraseFrom)}
}

func phraseFrom(p *conclavev1.Phrase) any {
	switch kind := p.GetKind().(type) {
	case *conclavev1.Phrase_Resource:
		return refFrom(kind.Resource)
	case *conclavev1.Phrase_Holder:
		return cardFrom(kind.Holder)
	case *conclavev1.Phrase_Time:
		if p.GetTimeZone() != "" {
			return ZonedTime{Time: kind.Time.AsTime(), Zone: p.GetTimeZone()}
		}
		return kind.Time.AsTime()
	case *conclavev1.Phrase_Duration:
		return kind.Duration.AsDuration()
	case *conclavev1.Phrase_Command:
		return CommandLine{Command: kind.Command.GetCommand(), Arguments: kind.Command.GetArguments(), Rest: kind.Command.GetRest()}
	}
	return p.GetText()
}
