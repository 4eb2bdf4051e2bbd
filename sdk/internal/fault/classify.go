package fault

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/sdk/internal/connection"
)

// Retryable reports whether the same request may succeed later or at another
// node.
func (e Info) Retryable() bool {
	switch e.Reason {
	case Unavailable, NoQuorum, Overloaded, ShuttingDown, OutcomeUnknown:
		return true
	}
	return false
}

// RetryOtherNode reports whether another node may succeed. What the leader
// refuses, it refuses through every node.
func (e Info) RetryOtherNode() bool {
	return e.TooManyConns || !e.Has(Overloaded, NoSpace, QuotaExceeded)
}

// HadNoEffect reports whether the request certainly had no effect.
func (e Info) HadNoEffect() bool {
	switch e.Reason {
	case NoQuorum, Overloaded, ShuttingDown:
		return true
	case Unavailable:
		if e.NotConclave {
			return true
		}
		if _, ok := errors.AsType[*tls.CertificateVerificationError](e.Cause); ok {
			return true
		}
		network, ok := errors.AsType[*net.OpError](e.Cause)
		return ok && (network.Op == "dial" || refusesCertificate(network)) || errors.Is(e.Cause, connection.ErrUnsent)
	case OutcomeUnknown:
		return false
	}
	return true
}

// refusesCertificate reports whether a node ended the handshake because of the client's certificate,
// or the lack of one. With TLS 1.3 a client hears of it only after it has sent a request, which the
// node never reads.
func refusesCertificate(err *net.OpError) bool {
	return err.Op == "remote error" && strings.Contains(err.Err.Error(), "certificate")
}

// Unsent reports whether the connection failed before the request was sent.
func (e Info) Unsent() bool {
	return e.Reason == Unavailable && !e.NotConclave && e.HadNoEffect()
}

// Denied reports whether a node has rejected the caller. It then has not looked up the outcome
// of an earlier attempt.
func (e Info) Denied() bool {
	return e.Has(Unauthenticated, PermissionDenied, NotOwner)
}

// PrecedesLookup reports whether a node has rejected an attempt for a reason that can pass, before it looked
// up the outcome of earlier attempts.
func (e Info) PrecedesLookup() bool {
	return e.Has(NoSpace, QuotaExceeded, NotUpgraded)
}

// IsOutcome reports whether an error is the result of a request, and not only of its last attempt.
func IsOutcome(err error) bool {
	e, ok := As(err)
	return ok && !e.Retryable() && !e.Denied() && !e.PrecedesLookup() && !e.Has(Internal, Unimplemented)
}

// IsLoss reports whether the error of a release means that the grant had ended before.
func IsLoss(err error) bool {
	return errors.Is(err, ErrLost) || Is(err, NoLeader, LeaseNotFound, NoNamespace)
}

// NodeUnreachable reports whether a node cannot be reached at all, or accepts no
// calls. Any other error from opening a shared stream means that such streams do
// not get through: there is no HTTP/2, a proxy is in between, or the node is too
// old for them.
func NodeUnreachable(err error) bool {
	e := From(err)
	return e.Reason == ShuttingDown || e.TooManyConns || e.Unsent()
}

// EndedByNode reports whether a node has explained the end of a request, and so reports nothing.
func EndedByNode(err error) bool {
	failure, ok := errors.AsType[*connect.Error](err)
	return ok && infoOf(failure) != nil && !From(err).Has(OutcomeUnknown, WrongState)
}
