package entry

import (
	"math"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Internal gives a command the authority of the cluster itself, and returns it. No change of
// permissions makes such a command stale.
//
// floor is the shard's permission floor, which is 0 while authentication is disabled. The command
// then stays unmarked, because a replica whose version predates authentication rejects the field.
func Internal(command *logv1.Command, floor uint64) *logv1.Command {
	if floor > 0 {
		command.Rights = math.MaxUint64
	}
	return command
}
