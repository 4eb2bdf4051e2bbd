package recipes

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

const (
	// metaRecovery is the field of keys.Meta that holds the RefoundRecord.
	metaRecovery = 0x13

	// skipped is how many nodes, namespaces and users the cluster before may have got since.
	skipped = 1000
)

// Refound takes a namespace into a new cluster that begins with this state. What the cluster
// before gave out after it is unknown, so all numbers go on far above: revisions, which are
// tokens (promise R2), and the IDs of jobs, nodes, namespaces and users. The next revisions of the
// history are unknown, too: it ends, or has a gap.
func Refound(tx Tx, cmd *logv1.Refound) (*logv1.RefoundResult, *logv1.Refusal) {
	revision := int64(tx.Revision())
	next := int64(raised(cmd, uint64(revision)))
	if cmd.GetSkip() <= 0 || cmd.GetFloor() < 0 || next > maxRevision {
		return nil, refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "revisions cannot go on %d above %d", next-revision, revision)
	}
	if len(cmd.GetNodes()) > 0 { // the system's namespace
		recoverNodes(tx, cmd.GetNodes())
		recoverShards(tx, cmd.GetNodes())
		recoverPermissions(tx, cmd)
		return &logv1.RefoundResult{}, nil
	}
	begin := tx.Restart
	if cmd.GetKeepHistory() {
		begin = tx.Skip
	}
	begin(Revision(next))
	recoverQueues(tx, cmd)
	if cmd.GetFloor() == 0 {
		recoverCounters(tx)
	} else {
		raiseIDs(tx, cmd.GetFloor())
	}
	return &logv1.RefoundResult{Ended: recoverLeases(tx, cmd)}, nil
}

// raised returns where a sequence continues whose last known number is last.
func raised(cmd *logv1.Refound, last uint64) uint64 {
	return max(uint64(cmd.GetFloor()), last+uint64(cmd.GetSkip()))
}

// raiseIDs makes the IDs of counters, and those of the jobs of new queues, continue at the floor
// of a restore. Each counter follows when it next gives IDs.
func raiseIDs(tx Tx, floor int64) {
	rec := loadRecovery(tx)
	rec.LastJobId = max(rec.GetLastJobId(), uint64(floor))
	rec.Floor, rec.FloorClockMs = floor, int64(tx.Clock())
	save(tx, recoveryKey(tx), rec)
}

// recoverLeases gives all leases their full TTL again, because their clients need time to find
// the new cluster. With end_sessions, those that own anything are due now instead. All are before the
// first of them ends, so that nothing is granted to the others.
func recoverLeases(tx Tx, cmd *logv1.Refound) (due int64) {
	prefix := keys.Prefix(tx.Namespace(), keys.LeaseDeadline)
	var leases []int64
	tx.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		leaseID, _, _ := keys.ReadI64(key[len(prefix):])
		leases = append(leases, leaseID)
		return true
	})
	for _, leaseID := range leases {
		term, _ := loadDeadline(tx, leaseID)
		if term.deadline <= tx.Clock() {
			continue // it has ended already
		}
		tx.Delete(leaseTimerKey(tx, term.deadline, leaseID))
		var rec storagev1.LeaseRecord
		load(tx, leaseKey(tx, leaseID), &rec)
		if rec.Presence != nil { // no node of this cluster serves its streams
			rec.Presence = nil
			save(tx, leaseKey(tx, leaseID), &rec)
		}
		term.deadline = tx.Clock() + Clock(rec.GetTtlMs())
		if cmd.GetEndSessions() && len(ownedBy(tx, leaseID, 1)) > 0 {
			if cmd.GetLinger() {
				linger(tx, leaseID, term.deadline)
			}
			term.deadline = tx.Clock()
			due++
		}
		setDeadline(tx, leaseID, term)
	}
	return due
}

// recoverQueues has the IDs of jobs go on above those that the cluster before may have given
// out, also in queues that this state does not know.
func recoverQueues(tx Tx, cmd *logv1.Refound) {
	recovery := loadRecovery(tx)
	recovery.LastJobId = raised(cmd, recovery.GetLastJobId())
	if since(tx, format16) { // there may be millions of queues, so each one follows in skipIDs
		recovery.Skipped, recovery.JobFloor = recovery.Skipped+uint64(cmd.GetSkip()), raised(cmd, recovery.JobFloor)
		save(tx, recoveryKey(tx), recovery)
		return
	}
	queues := make(map[string]*storagev1.QueueRecord)
	var names []string
	scanNames(tx, keys.Queue, "", "", func(name string, key, value []byte) bool {
		rec := &storagev1.QueueRecord{}
		decode(key, value, rec)
		queues[name], names = rec, append(names, name)
		return true
	})
	for _, name := range names {
		if rec := queues[name]; rec.GetLastJobId() != 0 {
			skipTo(rec, raised(cmd, rec.GetLastJobId()))
			save(tx, queueKey(tx, name), rec)
		}
	}
	save(tx, recoveryKey(tx), recovery)
}

// skipIDs applies the restores since the queue's last job to its IDs.
func (q *openQueue) skipIDs(restores *storagev1.RefoundRecord) {
	last := q.rec.LastJobId
	if next := max(restores.JobFloor, last+restores.Skipped-q.rec.Skipped); last != 0 && next > last {
		skipTo(&q.rec, next)
		q.rec.Skipped = restores.Skipped
	}
}

// skipTo makes a queue's IDs continue above last.
func skipTo(rec *storagev1.QueueRecord, last uint64) {
	rec.LastJobId = last
	if rec.KnownFrom != 0 { // the skipped IDs must not look like done jobs
		rec.KnownFrom = last + 1
	}
}

func recoveryKey(r Reader) []byte {
	return keys.U8(keys.Prefix(r.Namespace(), keys.Meta), metaRecovery)
}

func loadRecovery(r Reader) *storagev1.RefoundRecord {
	rec := &storagev1.RefoundRecord{}
	load(r, recoveryKey(r), rec)
	return rec
}

// recoverNodes makes the given nodes the members. The others stay on record as removed.
func recoverNodes(tx Tx, nodes []*logv1.Node) {
	former := make(map[string]*storagev1.NodeRecord)
	var names []string
	scanNodes(tx, func(name string, rec *storagev1.NodeRecord) bool {
		former[name], names = rec, append(names, name)
		return true
	})
	for _, name := range names {
		saveNode(tx, name, gone(former[name]))
	}
	numbers := loadNumbers(tx)
	for _, node := range nodes {
		saveNode(tx, node.GetName(), &storagev1.NodeRecord{
			Incarnation: node.GetIncarnation(), Generation: node.GetGeneration(), ReplicaId: node.GetReplicaId(),
			PeerUrl: node.GetPeerUrl(), Format: node.GetFormat(),
			ReplacedIncarnations: outgoing(former[node.GetName()]),
		})
		numbers.LastReplicaId = max(numbers.LastReplicaId, node.GetReplicaId())
	}
	numbers.LastReplicaId += skipped
	numbers.LastNamespaceId = max(numbers.LastNamespaceId, defaultNamespaceID) + skipped
	saveNumbers(tx, numbers)
}

// recoverPermissions ends all tokens: a password may have been changed since. The revision passes
// all that the data shards may have heard of.
func recoverPermissions(tx Tx, cmd *logv1.Refound) {
	rights := loadRights(tx)
	rights.Revision = raised(cmd, rights.GetRevision())
	rights.LastUserId += skipped
	if rights.GetEnabled() && len(cmd.GetTokenKey()) > 0 {
		rights.TokenKey = cmd.GetTokenKey()
	}
	users := make(map[string]*storagev1.UserRecord)
	var names []string
	scanUsers(tx, func(name string, user *storagev1.UserRecord) {
		users[name], names = user, append(names, name)
	})
	for _, name := range names {
		users[name].Credentials = rights.GetRevision()
		save(tx, userKey(tx, name), users[name])
	}
	rights.Floor = rights.GetRevision()
	saveRights(tx, rights)
	tx.SetFloor(rights.GetFloor(), !rights.GetEnabled())
}
