package counter

import (
	"bytes"
	"math"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// givenGap is how far IDs go on above those of a copy: nobody knows how many were given after
// it was made.
const givenGap = 1_000_000

// AddCounter adds to a counter. A bound stops only a change toward it, so a counter that is
// beyond a bound can come back.
func AddCounter(tx core.Tx, cmd *logv1.AddCounter) (*logv1.AddCounterResult, *logv1.Refusal) {
	c := loadCounter(tx, cmd.GetName())
	before, delta := c.GetValue(), cmd.GetDelta()
	least, most := int64(math.MinInt64), int64(math.MaxInt64)
	if cmd.Min != nil {
		least = cmd.GetMin()
	}
	if cmd.Max != nil {
		most = cmd.GetMax()
	}
	if c.GetGiven() > 0 {
		least = max(least, c.GetGiven())
	}
	least, most = min(least, before), max(most, before)

	after := before + delta
	switch {
	case delta > 0 && (after < before || after > most):
		after = most
	case delta < 0 && (after > before || after < least):
		after = least
	default:
		c.set(tx, after)
		return &logv1.AddCounterResult{Before: before, After: after}, nil
	}
	// A change is never clamped to the limit of the integers.
	if !cmd.GetClamp() || after == math.MinInt64 || after == math.MaxInt64 {
		return nil, c.refuse(logv1.Reason_REASON_OUT_OF_BOUNDS, "the counter is at %d and cannot go beyond %d", before, after)
	}
	c.set(tx, after)
	return &logv1.AddCounterResult{Before: before, After: after}, nil
}

// SetCounter sets a counter, but never below an ID that was given.
func SetCounter(tx core.Tx, cmd *logv1.SetCounter) (*logv1.SetCounterResult, *logv1.Refusal) {
	c := loadCounter(tx, cmd.GetName())
	before, value := c.GetValue(), cmd.GetValue()
	if cmd.IfValue != nil && cmd.GetIfValue() != before {
		return nil, c.refuse(logv1.Reason_REASON_VALUE_CHANGED, "the counter is at %d, not %d", before, cmd.GetIfValue())
	}
	if value < c.GetGiven() && (c.GetGiven() > 0 || !core.Since(tx, core.Format15)) {
		return nil, c.refuse(logv1.Reason_REASON_OUT_OF_BOUNDS, "IDs up to %d were given, and would be given again", c.GetGiven())
	}
	if cmd.GetGiven() {
		if value < 0 || value > math.MaxInt64-givenGap {
			return nil, c.refuse(logv1.Reason_REASON_OUT_OF_BOUNDS, "IDs cannot go on above %d", value)
		}
		value += givenGap
		c.Given = value
		c.Floor = lastRestore(tx).GetFloor() // the caller knows better than the clock
	}
	c.set(tx, value)
	return &logv1.SetCounterResult{Before: before, After: value}, nil
}

// TakeIds takes the next numbers of a counter, from 1 on.
func TakeIds(tx core.Tx, cmd *logv1.TakeIds) (*logv1.TakeIdsResult, *logv1.Refusal) {
	c := loadCounter(tx, cmd.GetName())
	restore := lastRestore(tx)
	last := c.lastID(restore)
	if cmd.GetCount() < 1 || last > math.MaxInt64-cmd.GetCount() {
		return nil, c.refuse(logv1.Reason_REASON_OUT_OF_BOUNDS, "there are no %d IDs above %d", cmd.GetCount(), last)
	}
	if refusal := c.checkPace(tx, restore, last, cmd.GetCount()); refusal != nil {
		return nil, refusal
	}
	c.Given, c.Floor = last+cmd.GetCount(), restore.GetFloor()
	c.set(tx, c.Given)
	return &logv1.TakeIdsResult{First: last + 1}, nil
}

// countersPerStep is how many counters one DeleteCounters examines.
const countersPerStep = 1000

// DeleteCounters removes the next counters of a range. Without force, it keeps those that have issued IDs
// (guarantee C4).
func DeleteCounters(tx core.Tx, cmd *logv1.DeleteCounters) (*logv1.DeleteCountersResult, *logv1.Refusal) {
	table := keys.Prefix(tx.Namespace(), keys.Counter)
	from, to := counterKey(tx, cmd.GetName()), slices.Concat(table, cmd.GetRangeEnd())
	if len(cmd.GetRangeEnd()) == 0 {
		to = keys.After(from)
	} else if bytes.Equal(cmd.GetRangeEnd(), []byte{0}) {
		to = keys.After(table)
	}
	if cmd.GetAfter() != "" && cmd.GetAfter() >= cmd.GetName() {
		from = keys.After(counterKey(tx, cmd.GetAfter()))
	}
	result := &logv1.DeleteCountersResult{}
	if bytes.Compare(from, to) >= 0 {
		return result, nil
	}
	var gone []*counter
	tx.Scan(from, to, func(key, value []byte) bool {
		c := &counter{name: core.ReadName(key[len(table):]), stored: true}
		if core.Decode(key, value, &c.CounterRecord); c.GetGiven() > 0 && !cmd.GetForce() {
			result.Kept++
		} else {
			gone = append(gone, c)
		}
		if len(gone)+int(result.Kept) == countersPerStep {
			result.Next = c.name
		}
		return result.Next == ""
	})
	for _, c := range gone {
		c.Given = 0
		c.set(tx, 0) // a negative counter rises, which may end waits
	}
	result.Deleted = int64(len(gone))
	return result, nil
}

// AwaitCounter waits until a counter has at least a value.
func AwaitCounter(tx core.Tx, cmd *logv1.AwaitCounter) (*logv1.AwaitCounterResult, *logv1.Refusal) {
	name, leaseID := cmd.GetName(), cmd.GetLeaseId()
	if refusal := core.CheckSession(tx, leaseID); refusal != nil {
		return nil, refusal
	}
	c := loadCounter(tx, name)
	if c.GetValue() >= cmd.GetAtLeast() {
		return &logv1.AwaitCounterResult{Value: c.GetValue()}, nil
	}
	if cmd.GetWaitMs() == 0 {
		return nil, c.refuse(logv1.Reason_REASON_OUT_OF_BOUNDS, "the counter is at %d, below %d", c.GetValue(), cmd.GetAtLeast())
	}
	if !cmd.GetSeparate() {
		if ticket := waitCounter.TicketOf(tx, name, leaseID, cmd.GetAtLeast()); ticket != 0 {
			return nil, &logv1.Refusal{Reason: logv1.Reason_REASON_ALREADY_WAITING, Token: ticket}
		}
	}
	ticket := waitCounter.Join(tx, name, cmd.GetAtLeast(), &storagev1.PlaceRecord{
		LeaseId: leaseID, Card: core.SessionCard(tx, leaseID, cmd.GetCard()), UntilMs: core.WaitUntil(tx, cmd.GetWaitMs()),
	})
	return &logv1.AwaitCounterResult{Ticket: ticket}, nil
}

// CancelAwait ends a wait for a counter. It has no effect if the wait has just ended.
func CancelAwait(tx core.Tx, cmd *logv1.CancelAwait) (*logv1.CancelAwaitResult, *logv1.Refusal) {
	if refusal := core.CheckHolder(tx, cmd.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	ticket := cmd.GetTicket()
	if ticket == 0 {
		ticket = waitCounter.TicketOf(tx, cmd.GetName(), cmd.GetLeaseId(), cmd.GetAtLeast())
	}
	if ticket == 0 || !core.TicketKnown(tx, ticket) {
		return nil, core.Refuse(logv1.Reason_REASON_TICKET_NOT_FOUND, "there is no such wait for the counter")
	}
	core.DropOrderedWait(tx, cmd.GetName(), ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
	return &logv1.CancelAwaitResult{}, nil
}

// counter is the counter of a name. A counter that is 0 and has given no IDs has no record.
type counter struct {
	storagev1.CounterRecord
	name   string
	stored bool
}

func counterKey(r core.Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.Counter), name)
}

func loadCounter(r core.Reader, name string) *counter {
	c := &counter{name: name}
	c.stored = core.Load(r, counterKey(r, name), &c.CounterRecord)
	return c
}

// refuse returns a refusal that has the value.
func (c *counter) refuse(reason logv1.Reason, format string, args ...any) *logv1.Refusal {
	refusal := core.Refuse(reason, format, args...)
	refusal.Value = c.GetValue()
	return refusal
}

// set writes a value, and ends the waits for it and for those below.
func (c *counter) set(tx core.Tx, value int64) {
	grew := value > c.GetValue()
	if c.Value = value; value != 0 || c.GetGiven() != 0 {
		core.Save(tx, counterKey(tx, c.name), &c.CounterRecord)
	} else if c.stored { // any delete of a cold record is a change, which would create the namespace's record
		tx.Delete(counterKey(tx, c.name))
	}
	if !grew {
		return
	}
	var reached []core.OrderedWait
	waitCounter.Between(tx, c.name, math.MinInt64, value, func(at core.OrderedWait) bool {
		if core.LeaseAlive(tx, at.Waiter.GetLeaseId()) {
			reached = append(reached, at)
		}
		return true
	})
	for _, at := range reached {
		waitCounter.Leave(tx, c.name, at, &storagev1.TicketRecord{Outcome: logv1.TicketOutcome_TICKET_OUTCOME_GRANTED, Token: value})
		core.RetireTicket(tx, at.Ticket)
	}
}

// GetCounter returns a counter, and its waiters.
func GetCounter(r core.Reader, q *queryv1.GetCounter) (*queryv1.GetCounterResult, *logv1.Refusal) {
	info := loadCounter(r, q.GetName()).info()
	if q.GetWaiters() <= 0 {
		return &queryv1.GetCounterResult{Counter: info}, nil
	}
	page := core.NewPage(q.GetWaiters())
	waitCounter.Between(r, q.GetName(), math.MinInt64, math.MaxInt64, func(at core.OrderedWait) bool {
		if !page.Reserve() {
			return false
		}
		info.Waiters = append(info.Waiters, &queryv1.CounterWaiter{
			Ticket: at.Ticket, AtLeast: at.Order, LeaseId: at.Waiter.GetLeaseId(), Card: at.Waiter.GetCard(),
		})
		return true
	})
	return &queryv1.GetCounterResult{Counter: info}, nil
}

// ListCounters returns the counters that have a record, by name.
func ListCounters(r core.Reader, q *queryv1.ListCounters) (*queryv1.ListCountersResult, *logv1.Refusal) {
	page := core.NewPage(q.GetLimit())
	result := &queryv1.ListCountersResult{}
	core.ListNames(r, keys.Counter, q.GetPrefix(), q.GetAfter(), q.GetVisible(), func(name string, key, value []byte) bool {
		if !page.Reserve() {
			result.More = true
			return false
		}
		c := &counter{name: name}
		core.Decode(key, value, &c.CounterRecord)
		result.Counters = append(result.Counters, c.info())
		return true
	})
	return result, nil
}

func (c *counter) info() *queryv1.CounterInfo {
	return &queryv1.CounterInfo{Name: c.name, Value: c.GetValue(), Given: c.GetGiven()}
}
