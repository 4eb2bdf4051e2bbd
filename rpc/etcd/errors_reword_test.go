package etcd

import (
	"testing"

	"google.golang.org/grpc/status"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A stored rejection text for which etcd has no error is reworded as in the native API.
func TestRejectionsAreReworded(t *testing.T) {
	err := refused(&logv1.Refusal{Reason: logv1.Reason_REASON_INVALID_ARGUMENT, Detail: "a key has at least one byte"})
	if got, want := status.Convert(err).Message(), "conclave: a key must not be empty"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
