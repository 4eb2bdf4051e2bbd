package etcdv2

import (
	"testing"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A stored rejection text is reworded as in the native API.
func TestRejectionsAreReworded(t *testing.T) {
	for _, c := range []struct {
		reason       logv1.Reason
		stored, want string
		code         int
	}{
		{logv1.Reason_REASON_INVALID_ARGUMENT, "a key has at least one byte", "conclave: a key must not be empty", codeRaftInternal},
		{logv1.Reason_REASON_NOT_OWNER, "session 7 is that of another user", "conclave: session 7 belongs to another user", codeUnauthorized},
	} {
		err := &api.RefusedError{Refusal: &logv1.Refusal{Reason: c.reason, Detail: c.stored}}
		if got := new(Server).explain(t.Context(), err); got.Code != c.code || got.Cause != c.want {
			t.Errorf("%s: got code %d and cause %q, want %d and %q", c.reason, got.Code, got.Cause, c.code, c.want)
		}
	}
}
