package diskspace

import (
	"time"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	"github.com/conclavehq/conclave/cluster/leader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

const (
	// smallDelete is how many bytes a command may move to the history regardless of the
	// free space, like any other small command.
	smallDelete = 4 << 10
	// grantLasts is the least time for which a granted delete counts in addition to
	// what the disks show: enough to apply it everywhere and to check the disks again.
	// The most is twice that.
	grantLasts = 2 * time.Second
)

// Submit has a replica propose encoded commands, as leader.Submit does, except those for which
// a node lacks disk space. They fail with api.ErrNoSpace.
func (m *Monitor) Submit(to *replica.Replica, places []leader.Place, commands [][]byte) ([]leader.Place, error) {
	if m.ledger.tight.Load() && m.catalog.Placed() && !m.ledger.concerns(func(node string) bool { return m.catalog.Hosts(node, to.Shard()) }, m.opts.Name, time.Now()) {
		return to.Leader().Submit(places, commands, nil)
	}
	return m.ledger.submit(to.Leader(), to.State(), places, commands)
}

func (l *ledger) submit(to *leader.Leader, state replica.State, places []leader.Place, commands [][]byte) ([]leader.Place, error) {
	var noSpace []bool
	var granted int64
	if l.tight.Load() {
		noSpace, granted = l.withoutSpace(state, commands)
	}
	places, err := to.Submit(places, commands, noSpace)
	if err != nil {
		l.refund(granted)
	}
	return places, err
}

// concerns reports whether one of the nodes that host a shard is short, or has less to spare than a
// command could delete. self is this node, which hosts it.
func (l *ledger) concerns(hosts func(node string) bool, self string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for node := range l.mu.until {
		if node == self || hosts(node) {
			return true
		}
	}
	for node, spare := range l.mu.spare {
		if now.Before(spare.until) && spare.bytes < 2*l.mu.state && hosts(node) {
			return true
		}
	}
	own, watched := l.mu.own.spare()
	return watched && own < 2*l.mu.state
}

// withoutSpace returns which commands lack disk space: those that grow the state
// while a node is short, and those whose deletes move more than every node can spare.
// Deleted keys move to the history (decision 0002), so until compaction they take their
// space twice. It also returns how much was granted to the others.
func (l *ledger) withoutSpace(state replica.State, commands [][]byte) (rejected []bool, granted int64) {
	rejected = make([]bool, len(commands))
	short := l.short.Load()
	for i, command := range commands {
		if short && Grows(command) {
			rejected[i] = true
			continue
		}
		moved := movedBytes(state, command)
		if moved <= smallDelete {
			continue
		}
		if rejected[i] = !l.grant(moved, time.Now()); !rejected[i] {
			granted += moved
		}
	}
	return rejected, granted
}

// movedBytes returns the most bytes that a command's deletes can move to the history. Both
// branches of a transaction count, since the branch is only chosen when it is applied.
func movedBytes(state replica.State, encoded []byte) (bytes int64) {
	entry.Deletes(encoded, func(namespace uint32, key, rangeEnd []byte) { bytes += state.KeyBytes(namespace, key, rangeEnd) })
	return bytes
}

// granted is how many bytes were granted in the current period of grantLasts and in the
// one before.
type granted struct {
	began       time.Time
	now, before int64
}

// expire drops grants of past periods.
func (g *granted) expire(now time.Time) {
	switch since := now.Sub(g.began); {
	case since >= 2*grantLasts:
		*g = granted{began: now}
	case since >= grantLasts:
		*g = granted{began: now, before: g.now}
	}
}

// grant reserves bytes on all nodes, or returns false if a node cannot spare them.
func (l *ledger) grant(bytes int64, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.granted.expire(now)
	if bytes > l.spareLocked(now)-l.mu.granted.now-l.mu.granted.before {
		return false
	}
	l.mu.granted.now += bytes
	return true
}

// refund returns what was granted to commands that were not queued.
func (l *ledger) refund(bytes int64) {
	if bytes == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.granted.now = max(0, l.mu.granted.now-bytes)
}

// Grows reports whether a command may make the state larger: see marks.proto. The
// default namespace is exempt, because a new cluster cannot start without it.
func Grows(encoded []byte) bool {
	var command logv1.Command
	return entry.MarksOf(encoded).Grows &&
		(command.UnmarshalVT(encoded) != nil || command.GetCreateNamespace().GetName() != api.DefaultNamespace)
}
