package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// MaxPerCall is the most jobs that the service handles in one request.
const MaxPerCall = 1000

// These are the server's other limits.
const (
	maxName        = 256
	maxHeaders     = 64
	maxHeaderBytes = 4096
	day            = 24 * time.Hour
	year           = 366 * day
)

// Check rejects the options that the server would reject, for the cases in which that would come too late.
func Check(req *conclavev1.EnqueueRequest) error {
	if req.GetAnyOrder() && req.GetGroup() == "" {
		return errors.New("any_order requires a group")
	}
	return cmp.Or(
		checkName("queue", req.GetQueue()),
		checkName("group", req.GetGroup()),
		checkName("lane", req.GetLane()),
		checkName("dedup_id", req.GetDedupId()),
		between("priority", req.GetPriority(), -1000, 1000),
		between("max_attempts", req.GetMaxAttempts(), 0, 1<<20),
		checkDuration("delay", req.GetDelay(), 0, year),
		checkDuration("retain", req.GetRetain(), 0, year),
		between("timeout", cmp.Or(req.GetTimeout().AsDuration(), year), 100*time.Millisecond, year), // 0 is no limit
		checkDuration("backoff.initial", req.GetBackoff().GetInitial(), 0, day),
		checkDuration("backoff.max", req.GetBackoff().GetMax(), time.Millisecond, day),
		checkHeaders(req.GetHeaders()),
	)
}

func between[T cmp.Ordered](field string, given, least, most T) error {
	if given < least || given > most {
		return fmt.Errorf("%s must be %v to %v, not %v", field, least, most, given)
	}
	return nil
}

func checkDuration(field string, d *durationpb.Duration, least, most time.Duration) error {
	if d == nil {
		return nil
	}
	return between(field, d.AsDuration(), least, most)
}

// printable reports whether text is UTF-8 without control characters, except the allowed ones.
func printable(text, allowed string) bool {
	return utf8.ValidString(text) &&
		!strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune(allowed, r) })
}

func checkName(field, name string) error {
	if len(name) > maxName || !printable(name, "") {
		return fmt.Errorf("%s must be printable text of at most %d bytes", field, maxName)
	}
	return nil
}

func checkHeaders(headers map[string]string) error {
	size := 0
	for key, value := range headers {
		if key == "" || !printable(key, "") || !printable(value, "\n\t") {
			return fmt.Errorf("headers must have keys and values that are printable text, unlike %q", key)
		}
	}
	headers = jobmeta.LimitedHeaders(headers)
	for key, value := range headers {
		size += len(key) + len(value)
	}
	if len(headers) > maxHeaders || size > maxHeaderBytes {
		return fmt.Errorf("headers must have at most %d entries and %d bytes, not %d and %d", maxHeaders, maxHeaderBytes, len(headers), size)
	}
	return nil
}
