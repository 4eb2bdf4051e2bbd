package queue

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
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
