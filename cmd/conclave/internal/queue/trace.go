package queue

import (
	"os"
	"regexp"
)

// W3C's trace context travels in two headers of a job, and between processes in two environment variables.
var (
	traceParent = regexp.MustCompile(`^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$`)
	traceState  = regexp.MustCompile(`^[ -~]{1,512}$`)
)

// addTraceHeaders adds the trace context of this process, unless the headers have one.
func addTraceHeaders(headers map[string]string) {
	parent, state := os.Getenv("TRACEPARENT"), os.Getenv("TRACESTATE")
	if _, given := headers["traceparent"]; given || !traceParent.MatchString(parent) {
		return
	}
	headers["traceparent"] = parent
	if _, given := headers["tracestate"]; !given && traceState.MatchString(state) {
		headers["tracestate"] = state
	}
}

// traceEnvironment returns the variables that replace the worker's trace context with a job's, if it has one.
func traceEnvironment(headers map[string]string) []string {
	if !traceParent.MatchString(headers["traceparent"]) {
		return nil
	}
	return []string{"TRACEPARENT=" + headers["traceparent"], "TRACESTATE=" + traceState.FindString(headers["tracestate"])}
}
