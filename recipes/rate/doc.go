// Package rate has rate limits, as token buckets. docs/promises.md has the guarantees.
//
// A caller that finds too few tokens takes them anyway, and is told how long to wait, unless it does not accept so long
// a wait. So there is no wait queue, and nothing is granted later.
//
// # Records
//
//	Rate      what is missing in a bucket at some log clock, and its rate (bucket.go)
//	RateWait  the waits that can still be canceled (wait.go)
//
// A full bucket has no record, unless an administrator has set its rate. A timer removes the record.
//
// # Invariants
//
//   - Callers that wait as told never exceed the rate. Amounts are integers that are never rounded, and a change of the
//     rate creates no tokens.
//   - A canceled wait does not let two callers proceed at once. Its tokens return only if no later wait is pending. Until
//     then another caller can take its time.
package rate
