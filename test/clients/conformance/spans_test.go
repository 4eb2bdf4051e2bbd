package conformance

import (
	"fmt"
	"slices"
	"strings"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// span waits for the nth span of an operation on a lock, an election, a barrier, a group or a queue, and describes it.
func (r *rig) span(operation, name string, n int) (text string) {
	r.until(fmt.Sprintf("span %d of %s %s", n, operation, name), func() bool {
		r.driver.mu.Lock()
		defer r.driver.mu.Unlock()
		seen := 0
		for _, m := range r.driver.events {
			named := slices.ContainsFunc(m.Attributes, func(a string) bool { return strings.HasSuffix(a, `.name="`+name+`"`) })
			if m.Event == "span" && strings.HasPrefix(m.Message, operation+" ") && named {
				if seen++; seen == n {
					text = m.Message + " " + strings.Join(slices.Sorted(slices.Values(m.Attributes)), " ")
				}
			}
		}
		return text != ""
	})
	return text
}

// hasSpan requires exactly one description of a span.
func (r *rig) hasSpan(operation, name string, n int, want string, args ...any) {
	got, want := r.span(operation, name, n), operation+" "+fmt.Sprintf(want, args...)
	r.require(got == want, "the span is\n%s, want\n%s", got, want)
}

// sameSpans holds each client's adapter for OpenTelemetry to the spans of docs/telemetry.md.
func sameSpans(r *rig) {
	r.restart("DRIVER_SPANS=1")
	spansOfGrants(r)
	spansOfJobs(r)
}

func spansOfGrants(r *rig) {
	const grant = `conclave.kind=%q conclave.name=%q conclave.outcome=%q`
	const token = ` conclave.token="%d"`
	lockToken := func() conclave.Token { return r.mutex(resource).Hold.Token }
	// run returns the token of a block, in which the lock "middle" is taken as a child or a root.
	runs := 0
	run := func(kind *grantKind, tokenOf func() conclave.Token, middle string) conclave.Token {
		blocker := r.take(inner)
		s := cell{grant: kind, form: "waiting"}.begin(r, fields{"value": lockWait.name, "ttl_ms": longTTL})
		s.event("enter")
		outer, inside := tokenOf(), r.mutex("middle").Hold.Token
		r.must(blocker.Unlock(r.brief()))
		s.response()
		runs++
		r.hasSpan("conclave.lock.wait", "middle", runs, "internal %s unset "+grant+token, middle, "lock", "middle", "granted", inside)
		return outer
	}

	held := run(lockGrant, lockToken, "child")
	r.hasSpan("conclave.lock.wait", resource, 1, "internal root unset "+grant+token, "lock", resource, "granted", held)
	r.hasSpan("conclave.block", resource, 1, "internal root unset "+grant+token, "lock", resource, "ok", held)

	held = run(locksGrant, lockToken, "child")
	r.hasSpan("conclave.lock.wait", resource, 2, "internal root unset "+grant+token, "locks", resource, "granted", held)
	r.hasSpan("conclave.block", resource, 2, "internal root unset "+grant+token, "locks", resource, "ok", held)

	run(partitionsGrant, func() conclave.Token { return 0 }, "root")
	r.hasSpan("conclave.block", resource, 3, "internal root unset "+grant, "partitions", resource, "ok")

	held = run(termGrant, func() conclave.Token {
		info, err := r.root.Election(resource).Info(r.brief())
		r.must(err)
		return info.Leader.Term
	}, "root")
	r.hasSpan("conclave.term", resource, 1, "internal root unset "+grant+token, "term", resource, "ok", held)

	r.take("busy")
	r.start("lock", fields{"name": "busy", "ttl_ms": longTTL, "timeout_ms": time.Millisecond}).fails()
	r.hasSpan("conclave.lock.wait", "busy", 1, "internal root unset "+grant, "lock", "busy", "timeout")
}

func spansOfJobs(r *rig) {
	const queue = `messaging.destination.name="q" `
	const operation = `messaging.operation.name=%[1]q messaging.operation.type=%[1]q messaging.system="conclave"`
	const attempt = `conclave.job.attempt=1 conclave.outcome=%q conclave.token="%d" %s` + queue + `messaging.message.id="%d" %s`
	worker := r.idleWorker()
	for i, end := range []struct{ with, outcome, status, errorType string }{
		{"", "done", "unset", ""}, {"Later", "postponed", "unset", ""},
		{"declined", "failed", "error", `error.type="failed" `}, {"Bury", "buried", "error", `error.type="buried" `},
	} {
		r.do("enqueue", fields{"name": "q", "value": "job", "backoff_ms": time.Hour})
		r.hasSpan("conclave.job.send", "q", i+1, `producer root unset conclave.outcome="ok" `+queue+"%s", fmt.Sprintf(operation, "send"))
		job := worker.event("job")
		r.do("finish", fields{"of": worker, "job": job.Job, "value": end.with})
		r.hasSpan("conclave.job", "q", i+1, "consumer child %s "+attempt, end.status, end.outcome, job.Token, end.errorType, job.Job, fmt.Sprintf(operation, "process"))
	}
}
