package workload

import (
	"slices"

	conclave "github.com/conclavehq/conclave/sdk"
)

// The groups of a queueModel. The jobs of the second have any_order.
const orderedGroup, unorderedGroup = "ordered", "unordered"

// modelJob is what the manual says about a job. Its State is never JobBlocked: see queueModel.state.
type modelJob struct {
	conclave.JobInfo
	claim     *conclave.Job // the latest one
	lastError string
}

func (j *modelJob) live() bool { return j.State != conclave.JobDead && j.State != conclave.JobDone }

func (j *modelJob) precedes(other *modelJob) bool {
	return j.Priority > other.Priority || j.Priority == other.Priority && j.ID < other.ID
}

// queueModel predicts a queue in which no timer fires.
type queueModel struct {
	jobs                []*modelJob // by ID
	head                *modelJob   // of orderedGroup
	maxRunning, perLane int
	paused              bool
	pausedLane          string
}

// where returns the jobs that match, by ID.
func (m *queueModel) where(matches func(*modelJob) bool) []*modelJob {
	return slices.DeleteFunc(slices.Clone(m.jobs), func(j *modelJob) bool { return !matches(j) })
}

func (m *queueModel) in(states ...conclave.JobState) []*modelJob {
	return m.where(func(j *modelJob) bool { return slices.Contains(states, m.state(j)) })
}

// remove removes jobs, and returns their number.
func (m *queueModel) remove(jobs ...*modelJob) int {
	m.jobs = m.where(func(j *modelJob) bool { return !slices.Contains(jobs, j) })
	return len(jobs)
}

// advance must follow each change. The head of a group keeps its place, even if an older job is kicked.
func (m *queueModel) advance() {
	line := m.where(func(j *modelJob) bool { return j.Group == orderedGroup && j.live() })
	if !slices.Contains(line, m.head) {
		m.head = append(line, nil)[0]
	}
}

// state returns the state of a job, considering its group.
func (m *queueModel) state(j *modelJob) conclave.JobState {
	blocks := func(other *modelJob) bool {
		return other.Group == j.Group && (other.State == conclave.JobClaimed || other.State == conclave.JobReady && other.precedes(j))
	}
	if j.Group == orderedGroup && j.live() && j != m.head ||
		j.Group == unorderedGroup && j.State == conclave.JobReady && slices.ContainsFunc(m.jobs, blocks) {
		return conclave.JobBlocked
	}
	return j.State
}

func (m *queueModel) running(lane string) int {
	return len(m.where(func(j *modelJob) bool { return j.Lane == lane && j.State == conclave.JobClaimed }))
}

// claimable returns the ready jobs that no limit or pause holds back.
func (m *queueModel) claimable() []*modelJob {
	if m.paused || m.maxRunning > 0 && len(m.in(conclave.JobClaimed)) >= m.maxRunning {
		return nil
	}
	return slices.DeleteFunc(m.in(conclave.JobReady), func(j *modelJob) bool {
		return j.Lane != "" && (j.Lane == m.pausedLane || m.perLane > 0 && m.running(j.Lane) >= m.perLane)
	})
}

// fail ends an attempt that counts.
func (j *modelJob) fail(next conclave.JobState, reason string) {
	if j.State, j.lastError = next, reason; j.Attempt >= j.MaxAttempts {
		j.State = conclave.JobDead
	}
}

// withDedup returns the unfinished jobs that have a deduplication ID. After a kick, there can be several.
func (m *queueModel) withDedup(id string) []conclave.JobID {
	return idsOf(m.where(func(j *modelJob) bool { return id != "" && j.DedupID == id && j.live() }))
}

// kick makes jobs ready, and returns their number.
func (m *queueModel) kick(jobs ...*modelJob) int {
	for _, j := range jobs {
		switch j.State {
		case conclave.JobDead:
			j.Attempt = 0
		case conclave.JobClaimed:
			j.Attempt--
		}
		j.State = conclave.JobReady
	}
	return len(jobs)
}

func idsOf(jobs []*modelJob) (ids []conclave.JobID) {
	for _, j := range jobs {
		ids = append(ids, j.ID)
	}
	return ids
}
