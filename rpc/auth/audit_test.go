package auth

import (
	"bytes"
	"errors"
	"testing"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Who fails to log in, over and over again, does not fill the disk.
func TestFailuresOnRecordAreBounded(t *testing.T) {
	var out bytes.Buffer
	audit, table := NewAudit(&out), newTable(&queryv1.Rights{})
	for range 100_000 {
		audit.did(t.Context(), table, "log in as root", errors.New("wrong user name or password"))
	}
	if lines := bytes.Count(out.Bytes(), []byte("\n")); lines == 0 || lines > 10_000 {
		t.Errorf("%d failed logins are on record", lines)
	}
	out.Reset()
	audit.did(t.Context(), table, "break mutex", nil)
	if out.Len() == 0 {
		t.Error("an act is not on record")
	}
}
