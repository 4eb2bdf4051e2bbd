package recordformat

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/conclavehq/conclave/internal/format/keys"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// base stands for all formats up to the first one that can restore a namespace.
const base = 5

// layout describes the records of a table, or of one kind in it.
type layout struct {
	since uint32
	// message is the type of the value, and values has the formats of a value of one byte. Records that
	// never leave their shard's whole state need neither.
	message proto.Message
	values  spans
	// kinds replaces the other fields if the byte at kindOffset in the key's columns selects the layout.
	kinds      map[byte]layout
	kindOffset int
}

var plain = layout{since: base}

func holds(message proto.Message) layout { return layout{since: base, message: message} }

// tables has every stored table. docs/contributing/disk-format.md names the kinds.
var tables = map[keys.Table]layout{
	keys.Meta: {kinds: map[byte]layout{
		keys.MetaShard: plain, keys.MetaNamespace: plain, 0x10: plain, 0x11: plain, 0x18: plain,
		0x12: holds(new(storagev1.ImportRecord)),
		0x13: holds(new(storagev1.RefoundRecord)),
		0x16: {since: 7, message: new(storagev1.OrphanedJobsRecord)},
		0x17: {since: 9},
		0x19: {since: 9, values: spans{{0, 1, 9}, {2, 2, 14}, {3, 3, 15}}},
		0x1A: {since: 16},
	}},
	keys.Timer: {kindOffset: 8, kinds: map[byte]layout{
		1: plain, 2: plain, 3: plain, 4: plain, 5: plain, 6: plain, 7: plain, 8: plain, 9: plain, 10: plain, 11: plain, 12: plain,
		32: plain, 33: plain, 34: plain,
		31: {since: 9}, 48: {since: 9}, 13: {since: 14},
	}},
	keys.ColdTimer: {kindOffset: 8, kinds: map[byte]layout{7: {since: 16}, 8: {since: 16}, 9: {since: 16}}},
	keys.LeaseOwns: {kindOffset: 8, kinds: map[byte]layout{
		1: plain, 2: plain, 3: plain, 4: plain, 5: plain, 6: plain, 7: plain, 8: plain, 9: plain, 28: plain, 29: plain, 30: plain,
	}},
	keys.Place: {kinds: map[byte]layout{
		1: holds(new(storagev1.PlaceRecord)), 2: holds(new(storagev1.PlaceRecord)), 3: holds(new(storagev1.PlaceRecord)),
	}},

	keys.Latest: plain, keys.History: plain, keys.Revisions: plain, keys.LeaseKeys: plain, keys.RevisionTimes: {since: 14},

	keys.Lease:             holds(new(storagev1.LeaseRecord)),
	keys.LeaseDeadline:     plain,
	keys.Ticket:            holds(new(storagev1.TicketRecord)),
	keys.Mutex:             holds(new(storagev1.MutexRecord)),
	keys.MutexWaiter:       holds(new(storagev1.MutexWaiterRecord)),
	keys.MutexShare:        holds(new(storagev1.MutexShareRecord)),
	keys.MutexKept:         plain,
	keys.Rate:              holds(new(storagev1.RateRecord)),
	keys.RateWait:          {since: 7, message: new(storagev1.RateWaitRecord)},
	keys.Election:          holds(new(storagev1.ElectionRecord)),
	keys.ElectionCandidate: holds(new(storagev1.CandidateRecord)),
	keys.Counter:           holds(new(storagev1.CounterRecord)),
	keys.Barrier:           holds(new(storagev1.BarrierRecord)),
	keys.BarrierParty:      holds(new(storagev1.BarrierPartyRecord)),
	keys.Instance:          holds(new(storagev1.InstanceRecord)),
	keys.Schedule:          holds(new(storagev1.ScheduleRecord)),
	keys.ScheduleWake:      plain,
	keys.Group:             holds(new(storagev1.GroupRecord)),
	keys.GroupMember:       holds(new(storagev1.GroupMemberRecord)),
	keys.Partition:         holds(new(storagev1.PartitionRecord)),
	keys.Queue:             holds(new(storagev1.QueueRecord)),
	keys.QueueWaiter:       holds(new(storagev1.QueueWaiterRecord)),
	keys.Job:               holds(new(storagev1.JobRecord)),
	keys.Lane:              {since: 14, message: new(storagev1.LaneRecord)},
	keys.JobEnd:            {since: 15, message: new(storagev1.JobEndRecord)},
	keys.JobLostResult:     {since: 16, message: new(storagev1.JobLostResultRecord)},

	keys.JobBody: plain, keys.JobReady: plain, keys.JobState: plain, keys.JobDedup: plain,
	keys.JobGroup: plain, keys.JobGroupHead: plain, keys.JobGroupTurn: plain, keys.JobGroupNext: plain,
	keys.LaneOrder: {since: 14}, keys.LaneJob: {since: 14}, keys.LanedReady: {since: 14},
	keys.JobEndOrder: {since: 15}, keys.JobLastDedup: {since: 15}, keys.JobCompletion: {since: 15},
	keys.JobSuspect: {since: 16}, keys.JobDone: {since: 16},

	// A namespace is restored without the following tables.
	keys.DedupeClient: plain, keys.DedupeLarge: plain, keys.DedupeResults: plain,
	keys.NodeRecord: plain, keys.NamespaceRecord: plain, keys.SystemRecord: plain, keys.ShardRow: {since: 13}, keys.DeletedName: {since: 14},
	keys.RightsRecord: plain, keys.UserRecord: plain, keys.RoleRecord: plain, keys.RightsChange: plain,
}

// numbers has the formats of the fields of each stored message, and of the values of each stored enum.
var numbers = map[protoreflect.Name]spans{
	"AbsentParty":         {{1, 2, 7}},
	"BarrierPartyRecord":  {{1, 2, base}},
	"BarrierRecord":       {{1, 1, base}},
	"BarrierRound":        {{1, 8, base}, {9, 9, 7}},
	"CandidateRecord":     {{1, 4, base}},
	"Card":                {{1, 6, base}},
	"CounterRecord":       {{1, 2, base}, {3, 3, 8}},
	"ElectionRecord":      {{1, 11, base}, {12, 13, 6}},
	"Enqueue":             {{1, 12, base}, {13, 14, 14}, {15, 16, 16}},
	"GroupMemberRecord":   {{1, 6, base}, {7, 7, 9}},
	"GroupRecord":         {{1, 4, base}, {5, 5, 9}},
	"HoldRef":             {{1, 3, base}},
	"ImportRecord":        {{1, 4, base}},
	"InstanceRecord":      {{1, 9, base}, {10, 10, 7}},
	"InstanceStatus":      {{0, 5, base}},
	"JobAttempt":          {{1, 5, base}},
	"JobEndRecord":        {{1, 3, 15}},
	"JobLostResultRecord": {{1, 2, 16}},
	"JobOutcome":          {{0, 5, 15}},
	"JobRecord":           {{1, 21, base}, {22, 22, 7}, {23, 28, 14}, {29, 29, 15}, {30, 30, 16}},
	"JobState":            {{0, 6, base}},
	"LaneRecord":          {{1, 3, 14}, {4, 4, 15}},
	"LeaseRecord":         {{1, 4, base}, {5, 5, 15}},
	"LockPart":            {{1, 4, base}},
	"Missed":              {{0, 2, base}},
	"MutexBreak":          {{1, 5, base}, {6, 6, 6}},
	"MutexRecord":         {{1, 18, base}},
	"MutexShareRecord":    {{1, 8, base}},
	"MutexWaiterRecord":   {{1, 9, base}},
	"OnLoss":              {{0, 2, base}},
	"OrphanedJob":         {{1, 2, 7}},
	"OrphanedJobsRecord":  {{1, 1, 7}},
	"PartitionRecord":     {{1, 2, base}},
	"PartitionSpan":       {{1, 2, 9}},
	"PlaceRecord":         {{1, 3, base}},
	"PresenceRecord":      {{1, 3, 15}},
	"QueuePause":          {{1, 3, 14}},
	"QueuePolicy":         {{1, 4, 14}, {5, 7, 15}},
	"QueueRecord":         {{1, 12, base}, {13, 22, 14}, {23, 27, 15}, {28, 28, 16}},
	"QueueWaiterRecord":   {{1, 5, base}, {6, 6, 7}},
	"Rate":                {{1, 3, base}},
	"RateRecord":          {{1, 5, base}, {6, 10, 7}},
	"RateWaitRecord":      {{1, 1, 7}},
	"RefoundRecord":       {{1, 1, base}, {2, 3, 8}, {4, 5, 16}},
	"ResultLoss":          {{0, 2, 16}},
	"Schedule":            {{1, 5, base}},
	"ScheduleRecord":      {{1, 10, base}, {11, 14, 7}, {15, 15, 15}},
	"ScheduledJob":        {{1, 2, 7}},
	"StreamRecord":        {{1, 3, 15}},
	"TicketOutcome":       {{0, 6, base}},
	"TicketRecord":        {{1, 7, base}, {27, 28, base}},
}
