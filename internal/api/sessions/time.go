package sessions

import (
	"sort"
	"sync"
	"time"
)

// passage is the time that a test has made pass for a cluster, step by step.
type passage struct {
	step sync.RWMutex // held for writing during a step

	mu    sync.Mutex // protects the fields below
	total time.Duration
	ends  []end
}

// end is when a step ended, and the total of all steps by then.
type end struct {
	at    time.Time
	total time.Duration
}

var passages struct {
	sync.Mutex
	of map[uint64]*passage
}

func passageOf(clusterID uint64) *passage {
	passages.Lock()
	defer passages.Unlock()
	p := passages.of[clusterID]
	if p == nil {
		if passages.of == nil {
			passages.of = make(map[uint64]*passage)
		}
		p = &passage{}
		passages.of[clusterID] = p
	}
	return p
}

// Passed returns how much time a test has made pass for a cluster since a moment. It counts
// the whole of a step that had not ended by then: the cluster may have heard of that moment
// before the step.
func Passed(clusterID uint64, since time.Time) time.Duration {
	if !following.Load() {
		return 0
	}
	p := passageOf(clusterID)
	p.mu.Lock()
	defer p.mu.Unlock()
	later := sort.Search(len(p.ends), func(i int) bool { return !p.ends[i].at.Before(since) })
	if later == 0 {
		return p.total
	}
	return p.total - p.ends[later-1].total
}

// Pass makes time pass for a cluster and its sessions. length chooses how much; from then
// on no session begins and nobody asks for a claim until move has moved the cluster's clock.
// Sessions that end by that do so before.
func Pass(clusterID uint64, length func([]Session) time.Duration, move func() error) error {
	p := passageOf(clusterID)
	p.step.Lock()
	defer p.step.Unlock()
	all := Of(clusterID)
	d := length(all)
	p.mu.Lock()
	p.total += d
	p.mu.Unlock()
	for _, s := range all {
		s.Look()
	}
	err := move()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ends = append(p.ends, end{time.Now(), p.total})
	return err
}

// Between calls f between two steps of a cluster's time. It does nothing unless Follow was
// called.
func Between(clusterID uint64, f func()) {
	if !following.Load() {
		return
	}
	p := passageOf(clusterID)
	p.step.RLock()
	defer p.step.RUnlock()
	f()
}
