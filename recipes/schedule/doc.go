// Package schedule enqueues jobs at certain times. docs/promises.md has the guarantees.
//
// Nodes can have wrong clocks and different tables of time zones, so no rule reads either. The leader computes the
// times and proposes FireSchedule (fire.go), and the rule lets each time count once.
//
//	put ─▶ ACTIVE ── pause ──▶ PAUSED
//	        │  ▲ ◀── resume ─────┘
//	        └──┘ fire: enqueue the due jobs, and store the next time
//
// # Records
//
//	Schedule      the definition, its version, the next time, and its unfinished jobs
//	ScheduleWake  the active schedules, by the wall clock at which the leader must look at them
//
// # Invariants
//
//   - A command names the version and the due time from which it was computed, and is rejected if either has changed. So
//     two leaders cannot fire the same time.
//   - A time whose job cannot be enqueued stays due.
//   - A schedule without overlap has at most one running job, also after it is replaced, or deleted and created again.
//     Every schedule therefore tracks its unfinished jobs (overlap.go).
package schedule
