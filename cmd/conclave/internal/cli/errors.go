package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Exit codes of every command.
const (
	ExitOK            = 0
	ExitFailed        = 1 // the operation failed or was rejected
	ExitUsage         = 2 // the command line is invalid
	ExitUnavailable   = 3 // the cluster is unreachable, has no quorum, is overloaded or is low on disk
	ExitLost          = 4 // a hold or session was lost
	ExitRemoved       = 5 // this node was removed from its cluster
	ExitCommandFailed = 6 // a snapshot is saved, but the command for it has failed
	ExitNo            = 7 // nothing went wrong, but a condition is false, or a resource is taken or missing

	ExitCannotStart = 127 // the command to run cannot be started, as in a shell
)

// exitError is an error with its own exit code; see Exit.
type exitError struct {
	code    int
	message string
}

// Exit returns an error that makes the program exit with code. An empty message prints nothing,
// for a problem that the output or a child process has already shown.
func Exit(code int, message string) error { return &exitError{code, message} }

func (e *exitError) Error() string { return e.message }

// Incomplete reports a part of the request that the command has not done. The command continues, but
// cannot exit with 0.
func (a *App) Incomplete(format string, args ...any) {
	a.code = ExitFailed
	a.Logf(format, args...)
}

// No reports that the answer to the request is no. The command continues, and exits with ExitNo unless it fails.
func (a *App) No(format string, args ...any) {
	a.code = cmp.Or(a.code, ExitNo)
	a.Logf(format, args...)
}

// SuccessCode returns the exit code of a command that has returned no error.
func (a *App) SuccessCode() int { return a.code }

// StreamInterrupted returns the result of a command that was interrupted while it printed a stream. That
// is its normal end, unless it had to print count items.
func StreamInterrupted(count int) error {
	if count > 0 {
		return Exit(ExitFailed, "interrupted before --count was reached")
	}
	return nil
}

// Lost returns the error for a lock, leadership or other hold that was lost. It exits with
// ExitLost.
func Lost(what string, cause error) error {
	return Exit(ExitLost, what+": "+Message(cause))
}

// Explain returns the one-line message and the exit code for an error.
func (a *App) Explain(ctx context.Context, err error) (string, int) {
	var (
		exit    *exitError
		usage   usageError
		service *conclave.Error
	)
	switch {
	case errors.As(err, &exit):
		return output.OneLine(exit.message), exit.code
	case errors.As(err, &usage):
		return output.OneLine(usageText(usage)), ExitUsage
	case ctx.Err() != nil && errors.Is(err, context.Canceled) && errors.Is(err, conclave.ErrOutcomeUnknown):
		return "interrupted; the operation may have taken effect", ExitFailed
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		return "interrupted", ExitFailed
	case errors.As(err, &service):
		text, code := a.explainService(service)
		return output.OneLine(text), code
	case errors.Is(err, context.DeadlineExceeded):
		return a.timeoutMessage(), ExitUnavailable
	}
	return output.OneLine(err.Error()), ExitFailed
}

// usageText removes the operation prefix from an SDK error within a usage error.
func usageText(usage usageError) string {
	var service *conclave.Error
	if text := usage.Error(); !errors.As(usage.err, &service) {
		return text
	}
	return strings.Replace(usage.Error(), service.Error(), service.Message, 1)
}

func (a *App) explainService(e *conclave.Error) (string, int) {
	switch {
	case errors.Is(e, conclave.ErrOutcomeUnknown) && errors.Is(e, conclave.ErrNoQuorum):
		return withOp(e, "the outcome is unknown, because the quorum was lost before the response; check the state when the quorum is restored"), ExitUnavailable
	case errors.Is(e, conclave.ErrOutcomeUnknown):
		return withOp(e, "the outcome is unknown, because there was no response; check the state before retrying"), ExitUnavailable
	case errors.Is(e, conclave.ErrUnavailable):
		return withOp(e, a.unreachable(e)), ExitUnavailable
	case errors.Is(e, conclave.ErrNoQuorum):
		return withOp(e, "the cluster has no quorum, so the request had no effect; find the missing nodes with conclave endpoint status"), ExitUnavailable
	case errors.Is(e, conclave.ErrOverloaded):
		return withOp(e, e.Message), ExitUnavailable
	case errors.Is(e, conclave.ErrNoSpace), errors.Is(e, conclave.ErrQuotaExceeded):
		return withOp(e, e.Message), ExitUnavailable
	case errors.Is(e, conclave.ErrDeadlock): // it also matches ErrWaitTimeout
		return Message(e), ExitFailed
	case errors.Is(e, conclave.ErrWaitTimeout) && e.Holder == nil:
		return withOp(e, "timed out; set a longer --wait"), ExitNo
	case errors.Is(e, conclave.ErrWaitTimeout), errors.Is(e, conclave.ErrHeld),
		errors.Is(e, conclave.ErrLimited), errors.Is(e, conclave.ErrOutOfBounds), errors.Is(e, conclave.ErrValueChanged):
		return Message(e), ExitNo
	case errors.Is(e, conclave.ErrStaleReceipt):
		return withNumber(Message(e), "the current receipt is", int64(e.Token)), ExitFailed
	case errors.Is(e, conclave.ErrStaleToken), errors.Is(e, conclave.ErrGuardFailed):
		return withNumber(Message(e), "the current token is", int64(e.Token)), ExitFailed
	case errors.Is(e, conclave.ErrCompacted):
		return withNumber(Message(e), "the oldest available revision is", int64(e.Revision)), ExitFailed
	case errors.Is(e, conclave.ErrNamespaceNotFound) && !strings.HasPrefix(e.Op, "delete namespace"):
		return Message(e) + "; see conclave namespace list, or create it with conclave namespace create", ExitFailed
	case errors.Is(e, conclave.ErrSessionExpired):
		return withOp(e, "the cluster did not respond within the session's TTL, so its holds may have been released; see conclave endpoint health"), ExitUnavailable
	}
	return Message(e), ExitFailed
}

// unreachable returns a message that names the unreachable endpoints and suggests a fix.
func (a *App) unreachable(e *conclave.Error) string {
	why := NetworkReason(e)
	if len(a.endpoints) == 1 && strings.Contains(why, "not a Conclave client port") {
		return why + "; set a client URL with " + a.endpointsFlag() + ", such as " + defaultEndpoint
	}
	if strings.Contains(why, "certificate") {
		return fmt.Sprintf("cannot establish a TLS connection to %s (%s); check --cacert, --cert and --key", a.endpointList(), why)
	}
	if len(a.endpoints) == 1 {
		return fmt.Sprintf("cannot reach %s (%s); check that a node is running there, or select another one with %s", a.endpointList(), why, a.endpointsFlag())
	}
	// One of them may have reported quorum loss while the others did not respond.
	return fmt.Sprintf("the request failed on %s (last error: %s); see conclave endpoint health, or select other nodes with %s", a.endpointList(), why, a.endpointsFlag())
}

// endpointList formats the endpoints, adding the implied port where none was given.
func (a *App) endpointList() string {
	var asked []string
	for _, endpoint := range a.endpoints {
		raw := endpoint
		if !strings.Contains(raw, "://") {
			raw = "http://" + raw
		}
		if u, err := url.Parse(raw); err == nil && u.Port() == "" && u.Scheme != "unix" {
			port := map[string]string{"http": "80", "https": "443"}[u.Scheme]
			endpoint += " on port " + port + " (nodes listen on 7400 by default)"
		}
		asked = append(asked, endpoint)
	}
	return strings.Join(asked, ", ")
}

// NetworkReason returns the shortest explanation of why a node did not respond.
func NetworkReason(err error) string {
	var (
		network *net.OpError
		service *conclave.Error
	)
	switch {
	case errors.As(err, &network):
		return network.Err.Error()
	case errors.As(err, &service):
		return strings.ReplaceAll(service.Message, "\n", "; ")
	}
	return err.Error()
}

func (a *App) timeoutMessage() string {
	return fmt.Sprintf("no response from %s within %s; see conclave endpoint health, or set a longer --timeout", a.endpointList(), a.timeout)
}

// Message returns an error's message in the terms of the command line, without the chain of causes.
func Message(err error) string {
	var e *conclave.Error
	if !errors.As(err, &e) {
		return err.Error()
	}
	text := translate(e.Message)
	if text == "" {
		text = string(e.Reason)
	}
	if e.Holder != nil {
		text += "; held by " + e.Holder.String()
	}
	return withOp(e, text)
}

// withOp prefixes a message with the operation, which is truncated if it contains a long name.
func withOp(e *conclave.Error, text string) string {
	const most = 120
	op := []rune(e.Op)
	switch {
	case len(op) == 0:
		return text
	case len(op) > most:
		return string(op[:most]) + "…: " + text
	}
	return e.Op + ": " + text
}

// withNumber adds a number to a sentence, unless it is there already.
func withNumber(sentence, what string, number int64) string {
	if number == 0 || strings.Contains(sentence, strconv.FormatInt(number, 10)) {
		return sentence
	}
	return fmt.Sprintf("%s (%s %d)", sentence, what, number)
}
