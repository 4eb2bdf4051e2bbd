package kv

import (
	"strings"
	"testing"
)

func TestParseGuards(t *testing.T) {
	for _, good := range []string{"mutex:a:1", "mutex:a:b:c:17", "election:e:5", "claim:q:3:9", "claim:q:with:colons:3:9"} {
		if _, err := parseGuard(good); err != nil {
			t.Errorf("%q: %v", good, err)
		}
	}
	for _, bad := range []string{"", "mutex", "mutex:a", "mutex::1", "mutex:a:", "mutex:a:x", "mutex:a:0", "mutex:a:-1", "claim:q:9", "claim:q:x:9", "planet:a:1"} {
		if _, err := parseGuard(bad); err == nil || !strings.HasPrefix(err.Error(), "--guard ") {
			t.Errorf("%q: got %v; want an error that names the flag", bad, err)
		}
	}
}
