// Package leader does the work of a shard's leader: it batches commands into log
// entries, stamps them with the log clock, returns each caller its outcome, and expires
// timers as they come due.
//
//	following ──leads T──▶ claiming T ──applied──▶ serving T
//	    ▲                       │                      │
//	    └────────── leader or term changed ────────────┘
//
// A new leader first commits the claim of its term as the shard's epoch. Commands that
// arrive meanwhile wait instead of failing.
//
// A command is proposed at once, by its caller's goroutine, if the window admits another entry
// (package pipelining). Otherwise the next entry fills. While the window is one entry, each also waits
// a little for the callers of the one before; see gather.
//
// An entry names the one in flight before it, and the state machine skips it unless that one was applied
// last. So entries take effect in the order of their first proposal, and once, whichever Raft drops.
//
// A deposed leader still learns the outcome of its entries. Once this node has applied
// the claim of a later epoch, an earlier entry that is not applied never will be
// (promise T2), so its callers can safely retry.
package leader

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/net/pipelining"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Raft is the shard's log as its leader sees it.
type Raft interface {
	// Propose hands an entry to Raft, which copies it. After an error, Raft has not
	// accepted it; Dragonboat's ErrSystemBusy and ErrShardNotReady are temporary.
	Propose(entry []byte) (Proposal, error)
	// Leads returns the term in which this replica leads, 0 if it does not, and a
	// channel that is closed when that may have changed.
	Leads() (term uint64, moved <-chan struct{})
}

// Proposal is the state of an entry that Raft accepted.
type Proposal interface {
	ResultC() chan dragonboat.RequestResult
	Release()
}

// State is the clock and the timers of this replica's state.
type State interface {
	// Clock returns the log clock in milliseconds.
	Clock() int64
	// NextDue returns the log clock at which the first timer is due; ok is false if
	// there is none.
	NextDue() (ms int64, ok bool)
	// DueMoved holds a token when NextDue may have changed, for one reader.
	DueMoved() <-chan struct{}
	// DueNamespaces returns the namespaces with a timer due at a clock.
	DueNamespaces(clock int64) []uint32
	// NextWake returns the wall clock in Unix milliseconds at which the first schedule wants
	// to be looked at, WakeMoved is like DueMoved, and DueSchedules returns the first ones.
	NextWake() (ms int64, ok bool)
	WakeMoved() <-chan struct{}
	DueSchedules(ctx context.Context, wallMS int64) ([]*queryv1.ScheduleInfo, error)
}

// Config is the configuration of a Leader.
type Config struct {
	// Node is this node's name, for the log.
	Node string
	// MaxOps and MaxBytes bound the queued commands. Beyond them, Submit rejects the
	// namespaces above their share, and the others may add half as much again.
	MaxOps, MaxBytes int
	// Now returns the wall clock, by which schedules make jobs. Default: time.Now.
	Now func() time.Time
	// Time is the cluster time, which Now follows. Default: the system clock.
	Time Time
	// Floor returns the shard's permission floor. Default: 0, as without authentication.
	Floor func() uint64
	// RoundTrip returns the network's round trip to a quorum. Default: 0, so one entry is in flight.
	RoundTrip func() time.Duration
	// Format returns the active command format. Default: entry.Format.
	Format func() uint32
	// AtLimit reports whether a namespace lacks the disk space or memory for new jobs. It may be nil.
	AtLimit func(namespace uint32) bool
	// ResultsAtLimit is the same for the results of jobs.
	ResultsAtLimit func(namespace uint32) bool
	// NextLeaseDue returns the log clock of the first lease deadline. Default: none.
	NextLeaseDue func() (ms int64, ok bool)
	// RenewalDeadline returns the deadline of the lease that an encoded command renews, if it
	// renews one. Default: none.
	RenewalDeadline func(command []byte) (ms int64, ok bool)
	// Schedules visits all schedules. Default: none.
	Schedules func(ctx context.Context, visit func([]*queryv1.ScheduleInfo) error) error
	// OldSchedules visits the schedules that an earlier command format may have stored, except
	// those that the call that returned after has visited. Default: none.
	OldSchedules func(ctx context.Context, after uint64, visit func([]*queryv1.ScheduleInfo) error) (visited uint64, err error)
	Log          zerolog.Logger
}

// Leader is the part of a replica that works while the replica leads. It is safe for
// concurrent use.
type Leader struct {
	raft   Raft
	state  State
	config Config
	clock  *logClock

	// wake holds a token when repair may have something to do, and wallMoved when a test has
	// moved the wall clock.
	wake, wallMoved chan struct{}
	// buffer belongs to the goroutine that set mu.proposing.
	buffer []byte
	// retries is the log for proposals that failed, with a rate limit.
	retries zerolog.Logger

	mu struct {
		sync.Mutex
		accepting, serving, stopped bool
		// held stops all proposals during a leader transfer.
		held bool

		epoch      uint64
		nextID     uint64
		queue      []*batch // by round; the last one of each round is filling
		ops, bytes int      // of the queue
		shares     shares

		// undecided has the proposed batches by ID. A batch stays here after its epoch
		// is lost, until the log decides it.
		undecided map[uint64]*batch

		// proposing is set while a goroutine proposes, so that no other one does. While
		// there are stalled batches, that goroutine is repair's. It proposes them again, in order;
		// stall is why.
		proposing bool
		stalled   []*batch
		stall     error
		// flights are the undecided batches of this epoch that Raft has accepted, in order.
		// looking is set while repair checks them.
		flights       []flight
		bytesInFlight int
		looking       bool
		gather        gather
		window        pipelining.Window
		// turn calls flush when the next entry has waited for the window's pace, or for more renewals.
		turn *time.Timer
		// renewed is when the last batch with only renewals was taken, and renewedAlone the last with one that had waited.
		renewed, renewedAlone time.Time
	}
}

// New returns the Leader of a replica. It does nothing before Run.
func New(raft Raft, state State, config Config) *Leader {
	if config.Now == nil {
		config.Now = time.Now
	}
	if config.Time == nil {
		config.Time = systemTime{}
	}
	if config.Floor == nil {
		config.Floor = func() uint64 { return 0 }
	}
	if config.Format == nil {
		config.Format = func() uint32 { return entry.Format }
	}
	if config.RoundTrip == nil {
		config.RoundTrip = func() time.Duration { return 0 }
	}
	if config.NextLeaseDue == nil {
		config.NextLeaseDue = func() (int64, bool) { return 0, false }
	}
	l := &Leader{
		raft:      raft,
		state:     state,
		config:    config,
		clock:     newLogClock(),
		wake:      make(chan struct{}, 1),
		wallMoved: make(chan struct{}, 1),
		retries:   config.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 10 * time.Second}),
	}
	// IDs must differ from those of other nodes, and from those of earlier processes of
	// this node, whose entries may be replayed.
	l.mu.nextID = rand.Uint64()
	l.mu.undecided = make(map[uint64]*batch)
	return l
}

// Run does the leader's work whenever the replica leads, until ctx is done.
func (l *Leader) Run(ctx context.Context) {
	var repairing sync.WaitGroup
	repairing.Go(func() { l.repair(ctx) })
	l.follow(ctx)
	repairing.Wait()
}

// Stop decides all batches, because no more results will arrive from the log.
func (l *Leader) Stop() {
	l.mu.Lock()
	l.mu.stopped = true
	l.mu.Unlock()
	l.shut()
	l.Abandon()
}

// Serves reports whether this replica leads and its epoch is claimed.
func (l *Leader) Serves() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.serving
}

// Hold keeps commands in the queue while held is true.
func (l *Leader) Hold(held bool) {
	l.mu.Lock()
	l.mu.held = held
	l.mu.Unlock()
	l.signal()
}

// Drained reports whether everything that was proposed is decided.
func (l *Leader) Drained() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.mu.undecided) == 0
}

// AdvanceClock moves the log clock forward while this replica leads, for tests that
// would have to wait otherwise.
func (l *Leader) AdvanceClock(d time.Duration) { l.clock.skip(d) }

func (l *Leader) signal() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}
