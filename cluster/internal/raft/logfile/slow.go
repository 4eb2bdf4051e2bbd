package logfile

import (
	"sync/atomic"
	"time"
)

// slowAgain is the time between two reports of the same operation.
const slowAgain = 2 * time.Second

// onSlow is called while an operation on the log's files takes long.
var onSlow atomic.Pointer[slowReport]

type slowReport struct {
	after  time.Duration
	report func(operation, file string, took time.Duration)
}

// OnSlow sets the function that is called when a write or sync of a file in the log's
// directory has taken longer than after, and every two seconds until it ends. Each is
// called on a goroutine of its own. A later call of OnSlow replaces the function.
func OnSlow(after time.Duration, report func(operation, file string, took time.Duration)) {
	onSlow.Store(&slowReport{after, report})
}

// onDone is called after each operation on the log's files.
var onDone atomic.Pointer[func(operation string, took time.Duration)]

// OnDone sets the function that is called after each write or sync of a file in the log's
// directory. A later call replaces it. It must be quick.
func OnDone(report func(operation string, took time.Duration)) { onDone.Store(&report) }

// begin has an operation reported if it takes long. The caller calls end after it.
func begin(operation, file string) (end func()) {
	slow, done, began := onSlow.Load(), onDone.Load(), time.Now()
	told := func() {
		if done != nil {
			(*done)(operation, time.Since(began))
		}
	}
	if slow == nil {
		return told
	}
	var ended atomic.Bool
	var again func()
	again = func() {
		if !ended.Load() {
			slow.report(operation, file, time.Since(began))
			time.AfterFunc(slowAgain, again)
		}
	}
	timer := time.AfterFunc(slow.after, again)
	return func() {
		ended.Store(true)
		timer.Stop()
		told()
	}
}
