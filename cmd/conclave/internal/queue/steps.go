package queue

import (
	"context"
	"errors"
	"os"
	"strconv"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

// retryAsStep repeats enqueues that a limit on space has rejected, if this command runs in a job of queue take. The
// job's claim as a guard makes them next steps, which may use the reserve. Otherwise it returns the rejection.
func retryAsStep(ctx context.Context, c *conclave.Client, rejection error, ops ...conclave.Op) (*conclave.TxnResult, error) {
	job, noJob := strconv.ParseUint(os.Getenv("CONCLAVE_JOB_ID"), 10, 64)
	receipt, noReceipt := strconv.ParseInt(os.Getenv("CONCLAVE_RECEIPT"), 10, 64)
	if !cli.LacksSpace(rejection) || noJob != nil || noReceipt != nil {
		return nil, rejection
	}
	claim := conclave.ClaimGuard(os.Getenv("CONCLAVE_QUEUE"), conclave.JobID(job), conclave.Token(receipt))
	done, err := c.Txn().If(claim).Then(ops...).Commit(ctx)
	if err != nil && !errors.Is(err, conclave.ErrOutcomeUnknown) {
		return nil, rejection // the job may be of another namespace
	}
	return done, err
}
