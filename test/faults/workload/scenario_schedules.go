package workload

import (
	"fmt"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var scheduleScenarios = []Scenario{
	{Name: "schedule", Workload: history.RecipeScenarios, Proves: []string{"P4", "P7", "P8"}, run: scheduleRules},
}

// scheduleRules uses times that no jump of the clocks reaches. The drill of clocks lets schedules fire.
func scheduleRules(t *trial) {
	ctx, s := t.ctx, t.sdk.Schedule("s")
	plan := conclave.Schedule{Cron: "@every 3000d", Queue: "q", NoOverlap: true}
	must(s.Create(ctx, plan))
	t.Rejected(manual, "a second creation", errOf(s.Create(ctx, plan)), conclave.ErrScheduleExists)
	job := must(s.Run(ctx))
	t.Rejected("P4", "a run beside an unfinished job", errOf(s.Run(ctx)), conclave.ErrWrongState)
	t.OK(s.Pause(ctx))
	plan.Queue = "other"
	must(s.Create(ctx, plan, conclave.Replace()))
	t.Require("P7", must(s.Info(ctx)).Paused, "a replacement has ended the pause")
	t.OK(s.Delete(ctx))
	t.Equal(manual, "the schedules after a deletion", len(collect(t.sdk.Schedules(ctx, ""))), 0)
	must(s.Create(ctx, plan))
	t.Rejected("P4", "a run of the recreated schedule", errOf(s.Run(ctx)), conclave.ErrWrongState)
	t.OK(t.sdk.Queue("q").Cancel(ctx, job, ""))
	t.Accepted("P4", "a run after the job was removed", errOf(s.Run(ctx)))

	cron := t.sdk.Schedule("cron")
	t.Rejected("P8", "the 30th of February", errOf(cron.Create(ctx, conclave.Schedule{Cron: "0 0 30 2 *", Queue: "q"})), conclave.ErrInvalid)
	day, weekday := 1+t.rand.IntN(28), t.rand.IntN(7)
	times := must(cron.Create(ctx, conclave.Schedule{Cron: fmt.Sprintf("0 6 %d * %d", day, weekday), Queue: "q"}))
	for i, got := range times[1:] {
		want := times[i].UTC().AddDate(0, 0, 1)
		for want.Day() != day && int(want.Weekday()) != weekday {
			want = want.AddDate(0, 0, 1)
		}
		t.Equal("P8", "the next day that matches either field", got.UTC(), want)
	}
}
