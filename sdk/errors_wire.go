package conclave

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/connection"
)

// fromWire converts the error of one attempt.
func fromWire(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	if unanswered, ok := errors.AsType[*connection.Failure](err); ok {
		e := noAnswer(unanswered.Message, unanswered.Err)
		if _, ok := errors.AsType[*connection.Refusal](e.cause); ok {
			e.cause = fromWire(e.cause)
		}
		return e
	}
	if refused, ok := errors.AsType[*connection.Refusal](err); ok {
		e := fromInfo(refused.Message, refused.Info)
		e.tooManyConns = refused.TooManyConns
		return e
	}
	failure, ok := errors.AsType[*connect.Error](err)
	if !ok {
		return noAnswer("no response", err)
	}
	info := infoOf(failure)
	if info == nil {
		return fromCode(failure)
	}
	e := fromInfo(failure.Message(), info)
	e.tooManyConns = e.Reason == reasonOverloaded && failure.Code() == connect.CodeUnavailable
	return e
}

// infoOf returns the details of an error to which a node has given a reason, and otherwise nil.
func infoOf(failure *connect.Error) *conclavev1.ErrorInfo {
	for _, detail := range failure.Details() {
		value, err := detail.Value()
		if err != nil {
			continue
		}
		info, ok := value.(*conclavev1.ErrorInfo)
		if ok && info.GetReason() != conclavev1.ErrorReason_ERROR_REASON_UNSPECIFIED {
			return info
		}
	}
	return nil
}

// noAnswer returns the error of a node that did not answer, or that proved to be another
// one before it was asked.
func noAnswer(message string, cause error) *Error {
	if wrong, ok := errors.AsType[*tls.CertificateVerificationError](cause); ok {
		message = "its certificate is not trusted: " + strings.TrimPrefix(wrong.Err.Error(), "x509: ")
	}
	return &Error{Reason: reasonUnavailable, Message: message, cause: cause}
}

func fromInfo(message string, info *conclavev1.ErrorInfo) *Error {
	e := &Error{
		Reason:     Reason(strings.TrimPrefix(info.GetReason().String(), "ERROR_REASON_")),
		Message:    message,
		Revision:   Revision(info.GetRevision()),
		Token:      Token(info.GetToken()),
		RetryAfter: info.GetRetryAfter().AsDuration(),
		Leader:     info.GetLeader(),
		Value:      info.GetValue(),
	}
	if len(info.GetCircle()) > 0 {
		circle := each(info.GetCircle(), func(b *conclavev1.Blocked) Blocked {
			return Blocked{Card: cardFrom(b.GetCard()), Lease: LeaseID(b.GetLeaseId()), Holds: b.GetHolds(), WaitsFor: b.GetWaitsFor()}
		})
		e.circle = &circle
	}
	if info.GetHolder() != nil {
		holder := cardFrom(info.GetHolder())
		e.Holder = &holder
	}
	return e
}

// fromCode converts errors that no handler of the service returned: they come
// from the network, a proxy or the HTTP server.
func fromCode(failure *connect.Error) *Error {
	// Messages can always be encoded unless they have strings that are not UTF-8.
	if failure.Code() == connect.CodeInternal && !connect.IsWireError(failure) && errors.Is(failure, proto.Error) {
		return &Error{Reason: reasonInvalid, Message: "names, keys and other strings must be valid UTF-8"}
	}
	if failure.Code() == connect.CodeNotFound && strings.Contains(failure.Message(), nothingThere) {
		return &Error{
			Reason: reasonUnavailable, Message: "the endpoint is a node that does not support this request; upgrade it",
			notConclave: true, unknownCall: true,
		}
	}
	if !connect.IsWireError(failure) && strings.HasPrefix(strings.TrimPrefix(failure.Message(), "HTTP status "), "421 ") {
		return &Error{Reason: reasonUnavailable, Message: misdirectedText, notConclave: true}
	}
	if status, ok := isNotConclave(failure); ok {
		return &Error{Reason: reasonUnavailable, Message: notConclaveText + " (" + status + ")", notConclave: true}
	}
	e := &Error{Message: failure.Message()}
	switch failure.Code() {
	case connect.CodeInvalidArgument, connect.CodeOutOfRange:
		e.Reason = reasonInvalid
	case connect.CodeResourceExhausted:
		e.Reason = reasonTooLarge
	case connect.CodeUnimplemented:
		e.Reason = reasonUnimplemented
	case connect.CodeDeadlineExceeded, connect.CodeCanceled:
		e.Reason, e.Message = reasonUnavailable, "timed out waiting for a response"
	case connect.CodeUnavailable, connect.CodeUnknown, connect.CodeAborted, connect.CodeInternal:
		e.Reason = reasonUnavailable
	default:
		e.Reason = reasonInternal
	}
	if e.Reason == reasonUnavailable && !connect.IsWireError(failure) {
		e = noAnswer("no response", failure.Unwrap())
		if errors.Is(failure, http.ErrSchemeMismatch) {
			e.cause, e.notConclave, e.Message = nil, true, "the server does not use TLS; use http://, not https://"
		}
	}
	return e
}

// nothingThere is what nodes of all releases answer to calls that they do not have.
const nothingThere = "API calls are POSTs to paths like /conclave.v1.KVService/Put"

const notConclaveText = "the endpoint is not a Conclave client port"

// misdirectedText explains HTTP status 421.
const misdirectedText = "the endpoint does not accept the host name; the node's --host-whitelist must list every host that clients use"

// isNotConclave reports whether a response comes from something other than a
// node, such as another program, a node's peer port or a proxy without a route.
// Nodes send a reason with each refusal, and never respond in plain text.
func isNotConclave(failure *connect.Error) (status string, ok bool) {
	status = strings.TrimPrefix(failure.Message(), "HTTP status ")
	switch failure.Code() {
	case connect.CodeNotFound, connect.CodePermissionDenied, connect.CodeUnauthenticated:
		return status, true
	case connect.CodeUnimplemented:
		return status, !connect.IsWireError(failure)
	}
	if connect.IsWireError(failure) {
		return "", false
	}
	for _, sign := range []string{"30", "400 ", "405 ", "invalid content-type"} {
		if strings.HasPrefix(status, sign) {
			return status, true
		}
	}
	return "", false
}

// from puts the URL of at into the error if at is not a Conclave node.
func (e *Error) from(at *node) *Error {
	if !e.notConclave {
		return e
	}
	located := *e
	located.Message = strings.Replace(e.Message, "the endpoint is", at.url+" is", 1)
	return &located
}

// retryable reports whether the same request may succeed later or at another
// node.
func (e *Error) retryable() bool {
	switch e.Reason {
	case reasonUnavailable, reasonNoQuorum, reasonOverloaded, reasonShuttingDown, reasonOutcomeUnknown:
		return true
	}
	return false
}

// retryOtherNode reports whether another node may succeed. What the leader
// refuses, it refuses through every node.
func (e *Error) retryOtherNode() bool {
	return e.tooManyConns || !isReason(e, reasonOverloaded, reasonNoSpace, reasonQuotaExceeded)
}

// hadNoEffect reports whether the request certainly had no effect.
func (e *Error) hadNoEffect() bool {
	switch e.Reason {
	case reasonNoQuorum, reasonOverloaded, reasonShuttingDown:
		return true
	case reasonUnavailable:
		if e.notConclave {
			return true
		}
		if _, ok := errors.AsType[*tls.CertificateVerificationError](e.cause); ok {
			return true
		}
		network, ok := errors.AsType[*net.OpError](e.cause)
		return ok && (network.Op == "dial" || refusesCertificate(network)) || errors.Is(e.cause, connection.ErrUnsent)
	case reasonOutcomeUnknown:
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

// nodeUnreachable reports whether a node cannot be reached at all, or accepts no
// calls. Any other error from opening a shared stream means that such streams do
// not get through: there is no HTTP/2, a proxy is in between, or the node is too
// old for them.
func nodeUnreachable(err error) bool {
	e := fromWire(err)
	return e.Reason == reasonShuttingDown || e.tooManyConns || unsent(e)
}

// isReason reports whether err is an *Error with one of the reasons.
func isReason(err error, reasons ...Reason) bool {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return false
	}
	for _, reason := range reasons {
		if e.Reason == reason {
			return true
		}
	}
	return false
}

// outcomeUnknown returns the error of a request that may have taken effect before cause ended it.
func outcomeUnknown(cause error) error {
	if isReason(cause, reasonOutcomeUnknown) {
		return cause
	}
	return &Error{Reason: reasonOutcomeUnknown, Message: "the request may or may not have taken effect", cause: cause}
}

// isDenied reports whether a node has rejected the caller. It then has not looked up the outcome
// of an earlier attempt.
func isDenied(err error) bool {
	return isReason(err, reasonUnauthenticated, reasonPermissionDenied, reasonNotOwner)
}
