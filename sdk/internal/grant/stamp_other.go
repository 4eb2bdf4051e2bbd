//go:build !linux && !darwin

package grant

import "time"

// sinceBoot returns 0: there is no portable boot clock.
func sinceBoot() time.Duration { return 0 }
