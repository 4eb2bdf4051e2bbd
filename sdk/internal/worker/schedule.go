package worker

import (
	"container/heap"
	"time"
)

// earlyDivisor lets a claim be extended a fifteenth of its delay early, so that extensions share commits. An early extension
// must not confirm a job that still waits for a handler: see maxAheadWait.
const earlyDivisor = 15

// claimSchedule orders jobs by when their claims are due for an extension. The zero value is
// empty. Its exported methods are for package heap.
type claimSchedule struct {
	claims []dueClaim
	index  map[*Job]int // in claims
}

type dueClaim struct {
	job           *Job
	earliest, due time.Time
}

// set adds a job or changes its time.
func (s *claimSchedule) set(j *Job, due time.Time) {
	claim := dueClaim{job: j, earliest: due.Add(-time.Until(due) / earlyDivisor), due: due}
	if i, ok := s.index[j]; ok {
		s.claims[i] = claim
		heap.Fix(s, i)
		return
	}
	heap.Push(s, claim)
}

func (s *claimSchedule) remove(j *Job) {
	if i, ok := s.index[j]; ok {
		heap.Remove(s, i)
	}
}

// first returns the job that is due first, or nil if the schedule is empty.
func (s *claimSchedule) first() (*Job, time.Time) {
	if len(s.claims) == 0 {
		return nil, time.Time{}
	}
	return s.claims[0].job, s.claims[0].due
}

// nearlyDue returns the job that is due first if its claim may be extended by now, and otherwise nil.
func (s *claimSchedule) nearlyDue(now time.Time) *Job {
	if len(s.claims) == 0 || now.Before(s.claims[0].earliest) {
		return nil
	}
	return s.claims[0].job
}

func (s *claimSchedule) Len() int { return len(s.claims) }

func (s *claimSchedule) Less(i, j int) bool { return s.claims[i].due.Before(s.claims[j].due) }

func (s *claimSchedule) Swap(i, j int) {
	s.claims[i], s.claims[j] = s.claims[j], s.claims[i]
	s.index[s.claims[i].job], s.index[s.claims[j].job] = i, j
}

func (s *claimSchedule) Push(x any) {
	if s.index == nil {
		s.index = make(map[*Job]int)
	}
	claim := x.(dueClaim)
	s.index[claim.job] = len(s.claims)
	s.claims = append(s.claims, claim)
}

func (s *claimSchedule) Pop() any {
	last := len(s.claims) - 1
	claim := s.claims[last]
	s.claims[last] = dueClaim{}
	s.claims = s.claims[:last]
	delete(s.index, claim.job)
	return claim
}
