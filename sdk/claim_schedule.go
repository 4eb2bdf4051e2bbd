package conclave

import (
	"container/heap"
	"time"
)

// claimSchedule orders jobs by when their claims are due for an extension. The zero value is
// empty. Its exported methods are for package heap.
type claimSchedule struct {
	claims []dueClaim
	index  map[*Job]int // in claims
}

type dueClaim struct {
	job *Job
	due time.Time
}

// set adds a job or changes its time.
func (s *claimSchedule) set(j *Job, due time.Time) {
	if i, ok := s.index[j]; ok {
		s.claims[i].due = due
		heap.Fix(s, i)
		return
	}
	heap.Push(s, dueClaim{j, due})
}

func (s *claimSchedule) remove(j *Job) {
	if i, ok := s.index[j]; ok {
		heap.Remove(s, i)
	}
}

// first returns the job that is due first, nil if there is none.
func (s *claimSchedule) first() (*Job, time.Time) {
	if len(s.claims) == 0 {
		return nil, time.Time{}
	}
	return s.claims[0].job, s.claims[0].due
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
