package queue

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/text/lazy"
)

// headerPrefix begins the name of each header's environment variable. No other variable has it.
const headerPrefix = "CONCLAVE_HEADER_"

// headerEnvironment returns the headers of a job as environment variables. Headers whose names map
// to the same variable are ambiguous; they are only in CONCLAVE_HEADERS.
func headerEnvironment(headers map[string]string) (env, ambiguous []string, err error) {
	names := make(map[string][]string)
	for name := range headers {
		names[headerVariable(name)] = append(names[headerVariable(name)], name)
	}
	for _, variable := range slices.Sorted(maps.Keys(names)) {
		if same := names[variable]; len(same) > 1 {
			ambiguous = append(ambiguous, variable)
		} else { // the service rejects values with NUL, and headers of more than 4 KiB
			env = append(env, variable+"="+headers[same[0]])
		}
	}
	if headers == nil {
		headers = map[string]string{}
	}
	all, err := json.Marshal(headers)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot encode the headers: %w", err)
	}
	return append(env, "CONCLAVE_HEADERS="+string(all)), ambiguous, nil
}

// headerVariable returns the variable of a header, e.g. CONCLAVE_HEADER_DUE_MS for due-ms.
func headerVariable(name string) string {
	return headerPrefix + strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z':
			return r - 'a' + 'A'
		case r >= 'A' && r <= 'Z', r >= '0' && r <= '9':
			return r
		}
		return '_'
	}, name)
}

// W3C's trace context travels in two headers of a job, and between processes in two environment variables.
var (
	traceParent = lazy.Regexp(`^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$`)
	traceState  = lazy.Regexp(`^[ -~]{1,512}$`)
)

// addTraceHeaders adds the trace context of this process, unless the headers have one.
func addTraceHeaders(headers map[string]string) {
	parent, state := os.Getenv("TRACEPARENT"), os.Getenv("TRACESTATE")
	if _, given := headers["traceparent"]; given || !traceParent().MatchString(parent) {
		return
	}
	headers["traceparent"] = parent
	if _, given := headers["tracestate"]; !given && traceState().MatchString(state) {
		headers["tracestate"] = state
	}
}

// traceEnvironment returns the variables that replace the worker's trace context with a job's, if it has one.
func traceEnvironment(headers map[string]string) []string {
	if !traceParent().MatchString(headers["traceparent"]) {
		return nil
	}
	return []string{"TRACEPARENT=" + headers["traceparent"], "TRACESTATE=" + traceState().FindString(headers["tracestate"])}
}
