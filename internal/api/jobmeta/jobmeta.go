// Package jobmeta defines the header and the label of jobs that both the server and its clients interpret.
// It imports only the standard library.
package jobmeta

import (
	"fmt"
	"maps"
	"strconv"
)

const (
	// KeyHeader has the key of a job. Clients remove it from a job's headers, which a handler may pass to other jobs.
	KeyHeader = "conclave-key"
	// FormatHeader marks a body that looks like JSON as text. Clients remove it, too.
	FormatHeader = "conclave-format"
	// MaxKeyBytes is the size up to which a key does not count toward the limits of a job's headers.
	MaxKeyBytes = 300
	// ProcessLabel is the label of a claim's owner metadata that has a random ID of the worker's process.
	ProcessLabel = "process"
)

// Key returns the key of a job: its header, or else its ID and, unless that is 0, a suffix.
func Key(id, suffix uint64, headers map[string]string) string {
	switch {
	case headers[KeyHeader] != "":
		return headers[KeyHeader]
	case suffix == 0:
		return strconv.FormatUint(id, 10)
	}
	return fmt.Sprintf("%d-%016x", id, suffix)
}

// WithKey returns a copy of headers that has a key.
func WithKey(headers map[string]string, key string) map[string]string {
	all := make(map[string]string, len(headers)+1)
	maps.Copy(all, headers)
	all[KeyHeader] = key
	return all
}

// LimitedHeaders returns the headers that count toward the limits. The key does not, so that every job
// can be copied or relayed with it.
func LimitedHeaders(headers map[string]string) map[string]string {
	if key, found := headers[KeyHeader]; found && len(key) <= MaxKeyBytes {
		headers = maps.Clone(headers)
		delete(headers, KeyHeader)
	}
	return headers
}
