package schedule

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/queue"
)

// Every schedule tracks its unfinished jobs, so that guarantee P4 also holds after it gets
// no_overlap or another queue, or is deleted and created again.

const (
	// maxTracked limits the unfinished jobs that a schedule tracks: the oldest ones, and the newest.
	maxTracked = 16
	// maxOrphans limits the jobs of deleted schedules that a namespace tracks.
	maxOrphans = 500
	// metaOrphans is the field of keys.Meta that holds the OrphanedJobsRecord.
	metaOrphans = 0x16
)

// overlaps reports whether a schedule must skip a time because of an unfinished job. From format 7
// on, the caller has updated s.Unfinished.
func overlaps(tx core.Tx, s *storagev1.ScheduleRecord) bool {
	if !s.GetSchedule().GetAlone() {
		return false
	}
	if core.Since(tx, core.Format7) {
		return len(s.Unfinished) > 0
	}
	return s.LastJobId != 0 && unfinished(tx, lastJob(s))
}

func lastJob(s *storagev1.ScheduleRecord) *logv1.ScheduledJob {
	return &logv1.ScheduledJob{Queue: s.GetSchedule().GetJob().GetQueue(), JobId: s.LastJobId}
}

// unfinished reports whether a job may still be worked on. A job that no longer exists is finished.
func unfinished(r core.Reader, ref *logv1.ScheduledJob) bool {
	j := queue.JobRecord(r, ref.GetQueue(), ref.GetJobId())
	return j != nil && j.State != logv1.JobState_JOB_STATE_DONE && j.State != logv1.JobState_JOB_STATE_DEAD
}

// unfinishedJobs returns the tracked jobs that are still unfinished. The last job always counts:
// earlier formats track no other, and it may have been dead and kicked.
func unfinishedJobs(r core.Reader, s *storagev1.ScheduleRecord) []*logv1.ScheduledJob {
	jobs := slices.Clone(s.Unfinished)
	if last := lastJob(s); s.LastJobId != 0 && !slices.ContainsFunc(jobs, func(j *logv1.ScheduledJob) bool {
		return j.GetQueue() == last.GetQueue() && j.GetJobId() == last.GetJobId()
	}) {
		jobs = trackJob(jobs, last)
	}
	return slices.DeleteFunc(jobs, func(j *logv1.ScheduledJob) bool { return !unfinished(r, j) })
}

// trackJob appends the newest job. In a full list it replaces the previous newest one.
func trackJob(jobs []*logv1.ScheduledJob, newest *logv1.ScheduledJob) []*logv1.ScheduledJob {
	return append(jobs[:min(len(jobs), maxTracked-1)], newest)
}

func orphansKey(r core.Reader) []byte {
	return keys.U8(keys.Prefix(r.Namespace(), keys.Meta), metaOrphans)
}

// orphanJobs records the unfinished jobs of a deleted schedule, and forgets finished orphans.
func orphanJobs(tx core.Tx, schedule string, jobs []*logv1.ScheduledJob) {
	rec := &storagev1.OrphanedJobsRecord{}
	if !core.Load(tx, orphansKey(tx), rec) && len(jobs) == 0 {
		return
	}
	rec.Jobs = slices.DeleteFunc(rec.Jobs, func(o *storagev1.OrphanedJob) bool { return !unfinished(tx, o.GetJob()) })
	for _, job := range jobs {
		rec.Jobs = append(rec.Jobs, &storagev1.OrphanedJob{Schedule: schedule, Job: job})
	}
	rec.Jobs = rec.Jobs[max(len(rec.Jobs)-maxOrphans, 0):]
	saveOrphans(tx, rec)
}

// adoptJobs removes and returns the jobs that a deleted schedule with this name left.
func adoptJobs(tx core.Tx, schedule string) (jobs []*logv1.ScheduledJob) {
	rec, others := &storagev1.OrphanedJobsRecord{}, &storagev1.OrphanedJobsRecord{}
	core.Load(tx, orphansKey(tx), rec)
	for _, o := range rec.Jobs {
		if o.GetSchedule() == schedule {
			jobs = trackJob(jobs, o.GetJob())
		} else {
			others.Jobs = append(others.Jobs, o)
		}
	}
	if len(jobs) > 0 {
		saveOrphans(tx, others)
	}
	return jobs
}

func saveOrphans(tx core.Tx, rec *storagev1.OrphanedJobsRecord) {
	if len(rec.Jobs) == 0 {
		tx.Delete(orphansKey(tx))
		return
	}
	core.Save(tx, orphansKey(tx), rec)
}
