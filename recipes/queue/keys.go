package queue

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// jobColumns encodes the columns of a claim.
func jobColumns(queue string, jobID uint64) []byte {
	return keys.U64(keys.Name(nil, queue), jobID)
}

func queueKey(r core.Reader, queue string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.Queue), queue)
}

func jobKey(r core.Reader, queue string, id uint64) []byte {
	return numberedKey(r, keys.Job, queue, id)
}

func jobBodyKey(r core.Reader, queue string, id uint64) []byte {
	return numberedKey(r, keys.JobBody, queue, id)
}

// statePrefix returns the prefix of the index of jobs in one state, by ID. Ready jobs
// are only in the ready indexes.
func statePrefix(r core.Reader, queue string, state logv1.JobState) []byte {
	return keys.U8(keys.Name(keys.Prefix(r.Namespace(), keys.JobState), queue), uint8(state))
}

func stateKey(r core.Reader, queue string, state logv1.JobState, id uint64) []byte {
	return keys.U64(statePrefix(r, queue, state), id)
}

func dedupKey(r core.Reader, queue, dedupID string) []byte {
	return keys.Name(keys.Name(keys.Prefix(r.Namespace(), keys.JobDedup), queue), dedupID)
}

func numberedKey(r core.Reader, table keys.Table, queue string, n uint64) []byte {
	return keys.U64(keys.Name(keys.Prefix(r.Namespace(), table), queue), n)
}

func readJobColumns(columns []byte) (string, uint64) {
	queue, rest, err := keys.ReadName(columns)
	if err != nil {
		panic(fmt.Sprintf("recipes: timer columns %x: %v", columns, err))
	}
	job, _, err := keys.ReadU64(rest)
	if err != nil {
		panic(fmt.Sprintf("recipes: timer columns %x: %v", columns, err))
	}
	return queue, job
}
