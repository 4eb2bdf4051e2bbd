package translate

import (
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/durationpb"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/inspect"
)

var resourceKinds = map[logv1.Thing]conclavev1.ResourceKind{
	logv1.Thing_THING_KEY:       conclavev1.ResourceKind_RESOURCE_KIND_KEY,
	logv1.Thing_THING_MUTEX:     conclavev1.ResourceKind_RESOURCE_KIND_MUTEX,
	logv1.Thing_THING_ELECTION:  conclavev1.ResourceKind_RESOURCE_KIND_ELECTION,
	logv1.Thing_THING_QUEUE:     conclavev1.ResourceKind_RESOURCE_KIND_QUEUE,
	logv1.Thing_THING_SERVICE:   conclavev1.ResourceKind_RESOURCE_KIND_SERVICE,
	logv1.Thing_THING_RATE:      conclavev1.ResourceKind_RESOURCE_KIND_RATE,
	logv1.Thing_THING_COUNTER:   conclavev1.ResourceKind_RESOURCE_KIND_COUNTER,
	logv1.Thing_THING_BARRIER:   conclavev1.ResourceKind_RESOURCE_KIND_BARRIER,
	logv1.Thing_THING_PARTITION: conclavev1.ResourceKind_RESOURCE_KIND_PARTITION,
}

// ResourceRef returns a reference to a resource of a type that permissions are for.
func ResourceRef(thing logv1.Thing, name string) *conclavev1.ResourceRef {
	return &conclavev1.ResourceRef{Kind: resourceKinds[thing], Name: name}
}

// Possession returns a possession of a session for the API.
func Possession(p *queryv1.Possession) *conclavev1.Possession {
	out := &conclavev1.Possession{
		Resource: ResourceRef(p.GetThing(), string(p.GetName())),
		Waits:    p.GetWaits(), Token: p.GetToken(), Slot: p.GetSlot(), JobId: p.GetJobId(), InstanceId: p.GetInstanceId(),
	}
	if !utf8.Valid(p.GetName()) {
		out.Resource.Name, out.KeyBytes = "", p.GetName()
	}
	return out
}

// LockNode returns a mutex of a wait-for graph for the API.
func LockNode(l *inspect.Lock) *conclavev1.LockNode {
	out := &conclavev1.LockNode{Mutex: Mutex(l.MutexInfo), Blocked: l.Blocked, WaitedSince: Timestamp(l.WaitedSinceMs), Stuck: l.Stuck}
	if l.HasUsual {
		out.UsualHold = durationpb.New(l.Usual)
	}
	return out
}

// JobErrorGroup returns a group of dead jobs for the API.
func JobErrorGroup(g *queryv1.JobErrorGroup) *conclavev1.JobErrorGroup {
	return &conclavev1.JobErrorGroup{Error: g.GetError(), Jobs: g.GetJobs(), First: Timestamp(g.GetFirstMs()), Last: Timestamp(g.GetLastMs())}
}

// Worker returns a worker of a queue for the API.
func Worker(w *queryv1.Worker) *conclavev1.Worker {
	return &conclavev1.Worker{LeaseId: w.GetLeaseId(), Card: Card(w.GetCard()), Claimed: w.GetClaimed(), Waiting: w.GetWaiting()}
}

// KeyVersion returns a version or a deletion of a key for the API.
func KeyVersion(v *queryv1.KeyVersion) *conclavev1.KeyVersion {
	if v.GetDeleted() {
		return &conclavev1.KeyVersion{Kv: keyOnly(v.GetKv()), Deleted: true}
	}
	return &conclavev1.KeyVersion{Kv: KeyValue(v.GetKv()), ValueSize: v.GetValueSize()}
}

// Folder returns a prefix of keys for the API.
func Folder(prefix []byte) *conclavev1.Value { return value(prefix) }
