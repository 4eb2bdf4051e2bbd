package workload

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

// newSchedules creates schedules through each node in turn. That node chooses the first time, whatever
// a fault has done to its wall clock.
func newSchedules(l *Load) {
	for _, c := range l.hire(history.Schedules, mix{clients: 2, rate: 1}) {
		l.clients.Go(func() {
			where := c.routeAs(userOf(history.Schedules, history.SDK))
			for where.node = 0; c.next(); where.node = (where.node + 1) % len(l.cfg.Endpoints) {
				if sdk, err := l.pool.sdkClient(where); err == nil {
					c.sdk, c.node = sdk, l.pool.endpoints(where)[0]
					c.fireOnce()
				}
			}
		})
	}
}

// fireOnce creates a schedule, waits for its first job, and deletes it.
func (c *client) fireOnce() {
	r := c.begin(history.ScheduleFired)
	r.Value = "schedules/new/" + c.load.value()
	schedule := c.sdk.Schedule(r.Value)
	defer func() { c.count(c.retried(schedule.Delete)) }()
	ctx, cancel := context.WithTimeout(c.load.stopping, 3*time.Second)
	defer cancel()
	// With NoOverlap, a schedule whose deletion failed adds no more jobs.
	_, err := schedule.Create(ctx, conclave.Schedule{Cron: "@every 1s", Queue: "schedules/new", NoOverlap: true})
	for err == nil && pause.For(ctx, 250*time.Millisecond) {
		var info *conclave.ScheduleInfo
		if info, err = schedule.Info(ctx); err == nil && info.Jobs > 0 {
			c.read(&r, nil)
			return
		}
	}
	c.count(err)
}
