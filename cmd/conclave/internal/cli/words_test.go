package cli

import (
	"testing"
)

func TestUserWords(t *testing.T) {
	for said, want := range map[string]string{
		"instance.id is required: 1 to 256 bytes":             "the instance ID is required: 1 to 256 bytes",
		"lock_delay must be 0s to 1m0s, not 2m0s":             "--lock-delay must be 0s to 1m0s, not 2m0s",
		"success[1].put.key is required: 1 to 4096 bytes":     "operation 2 of the first branch: KEY is required: 1 to 4096 bytes",
		"compares[0].span.end must come after span.key":       "condition 1: RANGE-END must come after KEY",
		`key "lease_id" has no value; ignore_value needs one`: `key "lease_id" has no value; --ignore-value needs one`,
		"value and ignore_value cannot both be set":           "VALUE and --ignore-value cannot both be set",
		"nobody holds the mutex":                              "nobody holds the mutex",
	} {
		if got := translate(said); got != want {
			t.Errorf("%q: got %q, want %q", said, got, want)
		}
	}
}
