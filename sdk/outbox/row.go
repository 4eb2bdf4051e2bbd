package outbox

import (
	"cmp"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
)

const (
	// maxBody is the server's limit. Add checks it, so that the application can still roll back.
	maxBody = 1 << 20
	// maxRow exceeds the size of every valid row. Larger ones are rejected without being read.
	maxRow = maxBody + 64<<10
	// keyPrefix precedes the row's ID, which a replay keeps, in the key of its job.
	keyPrefix = "outbox/"
)

// row is a job in the table.
type row struct {
	rowID
	queue, options string
	body           []byte
}

// encodeOptions returns the column options for a request, and removes the other columns from it.
func encodeOptions(req *conclavev1.EnqueueRequest) (string, error) {
	switch size := len(req.GetBody().GetBytes()); {
	case req.GetQueue() == "":
		return "", errors.New("the name of the queue is empty")
	case size > maxBody:
		return "", fmt.Errorf("the body has %d bytes, and the limit is %d; store it elsewhere, and enqueue a reference", size, maxBody)
	}
	if err := jobs.Check(req); err != nil {
		return "", err
	}
	req.Queue, req.Body = "", nil
	text, err := protojson.Marshal(req)
	return string(text), err
}

// job returns the row's options, with the job's key among the headers. An unknown option is an error, because
// the job would otherwise run without it.
func (r row) job() (*conclavev1.EnqueueRequest, error) {
	options := &conclavev1.EnqueueRequest{}
	if err := protojson.Unmarshal([]byte(r.options), options); err != nil {
		return nil, fmt.Errorf("invalid options: %w", err)
	}
	if options.GetNamespace() != "" || options.GetRequestId() != nil || options.GetQueue() != "" || options.GetBody() != nil {
		return nil, errors.New("invalid options: they cannot set the namespace, request ID, queue or body")
	}
	options.Headers = jobmeta.WithKey(options.GetHeaders(), cmp.Or(options.GetHeaders()[jobmeta.KeyHeader], keyPrefix+r.uuid))
	return options, nil
}

// op returns the operation that enqueues the row with its options.
func (r row) op(options *conclavev1.EnqueueRequest) conclave.Op {
	return conclave.OpEnqueue(r.queue, r.body, jobs.OptionFunc(func(req *conclavev1.EnqueueRequest) { proto.Merge(req, options) }))
}
