package apierror

import (
	"errors"

	"github.com/conclavehq/conclave/internal/net/shape"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Unreadable returns the API's error for a request that was not decoded.
func Unreadable(err error) error {
	if errors.Is(err, shape.ErrTooComplex) {
		return New(conclavev1.ErrorReason_ERROR_REASON_TOO_LARGE, "%v", err)
	}
	return New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT, "%v", err)
}
