package conclave

import (
	"fmt"
	"os"
	"time"
)

// exitLost is the CLI's exit code for a lost hold.
const exitLost = 4

// WithExitOnLoss ends the process if code keeps running under a lost hold, term or set of partitions. Use it
// for code that does not check its context. The process writes the reason to standard error and exits with
// code 4. Deferred functions do not run.
//
// The code has 0.45 s to return at the default TTL, and longer with WithGrace. If the session expires, the
// process exits before the next holder can start. A break, a handover or a pause of the process does not wait for
// that. A hold from Lock or Campaign counts as running code until it is released, even after its loss, or its
// session is closed. Default: the SDK only logs an error.
func WithExitOnLoss() Option { return optionFunc(func(cfg *config) { cfg.exitOnLoss = true }) }

// exit ends the process. It waits for standard error and the logger only until a timeout, because they may block.
func (c *Client) exit(key grantKey, cause error, timeout time.Duration) {
	written := make(chan struct{})
	go func() {
		defer close(written)
		fmt.Fprintf(os.Stderr, "conclave: exiting, because code is still running under %s %q, which was lost: %q\n", grantKinds[key.kind], key.name, cause)
		c.logs.Flush(timeout)
	}()
	select {
	case <-written:
	case <-time.After(timeout):
	}
	os.Exit(exitLost)
}
