package conclave

import (
	"errors"
	"testing"

	"github.com/conclavehq/conclave/sdk/internal/fault"
)

func TestErrHasTheChangedFields(t *testing.T) {
	original := &Error{Reason: fault.NoQuorum, Revision: 7}
	info := fault.From(original)
	if err := errorOf(info); err != error(original) {
		t.Errorf("an unchanged Info returns %#v, not the original", err)
	}
	info.Reason = fault.Overloaded
	changed, _ := errors.AsType[*Error](errorOf(info))
	if changed.Reason != fault.Overloaded || changed.Revision != 7 || original.Reason != fault.NoQuorum {
		t.Errorf("the changed error is %#v, and the original %#v", changed, original)
	}
}
