package core

import (
	"hash/crc32"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// fingerprint is a hash of what a command is about: its names, sessions, tokens, keys and values. It
// omits what a client may change in a retry, such as the time that is left of a wait, and what a node adds.
// Replicas store it, so a change to it needs a new command format. It skips zero values, so a new field does
// not change it for existing commands.
type fingerprint uint32

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// fingerprintOf never returns 0.
func fingerprintOf(cmd *logv1.Command) uint32 {
	f, m := fingerprint(1), cmd.ProtoReflect()
	if put := cmd.GetPut(); put != nil { // the most frequent command needs no reflection
		f.add(put)
	} else if body := m.WhichOneof(commandBody); body != nil {
		f.number(uint64(body.Number()))
		f.add(m.Get(body).Message().Interface())
	}
	return max(1, uint32(f))
}

var commandBody = (*logv1.Command)(nil).ProtoReflect().Descriptor().Oneofs().ByName("body")

// number mixes in a number, as FNV-1a does with bytes.
func (f *fingerprint) number(n uint64) {
	for ; n != 0; n >>= 8 {
		*f = (*f ^ fingerprint(n&0xff)) * 16777619
	}
}

// field mixes in a value with a tag that tells it from the values of other fields.
func (f *fingerprint) field(tag byte, value uint64) {
	if value != 0 {
		f.number(uint64(tag))
		f.number(value)
	}
}

func (f *fingerprint) bytes(tag byte, b []byte) {
	if len(b) > 0 {
		f.field(tag, 1<<32|uint64(crc32.Checksum(b, castagnoli)))
	}
}

func (f *fingerprint) text(tag byte, s string) {
	f.field(tag, uint64(len(s)))
	for i := range len(s) {
		f.number(uint64(s[i]))
	}
}

// add mixes in a command, or a part of one.
func (f *fingerprint) add(m any) {
	switch m := m.(type) {
	case *logv1.Put:
		f.bytes('k', m.GetKey())
		f.bytes('v', m.GetValue())
		f.field('l', uint64(m.GetLeaseId()))
	case *logv1.DeleteRange:
		f.bytes('k', m.GetKey())
		f.bytes('e', m.GetRangeEnd())
	case *logv1.Txn:
		f.txn(m)
	case *logv1.GrantLease: // a node may have chosen its ID
		f.field('d', uint64(m.GetTtlMs()))
	case *logv1.RegisterInstance:
		f.add(m.GetInstance())
	case *logv1.ReleaseLocks:
		for _, hold := range m.GetHolds() {
			f.add(hold)
		}
	case *logv1.ExtendHolds:
		for _, hold := range m.GetHolds() {
			f.add(hold)
		}
	case *logv1.CancelJob:
		f.common(m)
		f.text('d', m.GetDedupId())
	case *logv1.PauseQueue, *logv1.ResumeQueue, *logv1.PurgeQueue:
		f.common(m)
		f.text('d', m.(interface{ GetLane() string }).GetLane())
	case *logv1.ChangeLock:
		f.add(m.GetHold())
	case *logv1.AddCounter:
		f.text('n', m.GetName())
		f.field('d', uint64(m.GetDelta()))
	case *logv1.SetCounter:
		f.text('n', m.GetName())
		f.field('d', uint64(m.GetValue()))
	case *logv1.DeleteCounters:
		f.text('n', m.GetName())
		f.bytes('e', m.GetRangeEnd())
		f.text('d', m.GetAfter())
	default:
		f.common(m)
	}
}

// common mixes in the fields that many commands have.
func (f *fingerprint) common(m any) {
	if m, ok := m.(interface{ GetName() string }); ok {
		f.text('n', m.GetName())
	}
	if m, ok := m.(interface{ GetQueue() string }); ok {
		f.text('q', m.GetQueue())
	}
	if m, ok := m.(interface{ GetService() string }); ok {
		f.text('s', m.GetService())
	}
	if m, ok := m.(interface{ GetId() string }); ok {
		f.text('i', m.GetId())
	}
	if m, ok := m.(interface{ GetLeaseId() int64 }); ok {
		f.field('l', uint64(m.GetLeaseId()))
	}
	if m, ok := m.(interface{ GetToken() int64 }); ok {
		f.field('t', uint64(m.GetToken()))
	}
	if m, ok := m.(interface{ GetTerm() int64 }); ok {
		f.field('t', uint64(m.GetTerm()))
	}
	if m, ok := m.(interface{ GetJobId() uint64 }); ok {
		f.field('j', m.GetJobId())
	}
	if m, ok := m.(interface{ GetBody() []byte }); ok {
		f.bytes('v', m.GetBody())
	}
	if m, ok := m.(interface{ GetParts() []*logv1.LockPart }); ok {
		for _, part := range m.GetParts() {
			f.text('p', part.GetName())
		}
	}
}

func (f *fingerprint) txn(txn *logv1.Txn) {
	for _, compare := range txn.GetCompares() {
		f.bytes('c', compare.GetKey())
		f.bytes('v', compare.GetValue())
		f.field('d', uint64(compare.GetNumber()))
	}
	for _, branch := range [][]*logv1.TxnOp{txn.GetSuccess(), txn.GetFailure()} {
		f.field('b', uint64(len(branch))+1)
		for _, op := range branch {
			switch op := op.GetOp().(type) {
			case *logv1.TxnOp_Range:
				f.bytes('r', op.Range.GetKey())
			case *logv1.TxnOp_Put:
				f.add(op.Put)
			case *logv1.TxnOp_DeleteRange:
				f.add(op.DeleteRange)
			case *logv1.TxnOp_Txn:
				f.txn(op.Txn)
			case *logv1.TxnOp_Enqueue:
				f.add(op.Enqueue)
			case *logv1.TxnOp_ClaimJobs:
				f.add(op.ClaimJobs)
			case *logv1.TxnOp_AckJob:
				f.add(op.AckJob)
			case *logv1.TxnOp_NackJob:
				f.add(op.NackJob)
			case *logv1.TxnOp_ReleaseLocks:
				f.add(op.ReleaseLocks)
			case *logv1.TxnOp_Resign:
				f.add(op.Resign)
			}
		}
	}
}
