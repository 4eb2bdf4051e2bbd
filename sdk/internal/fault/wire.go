package fault

import (
	"crypto/tls"
	"errors"
	"net/http"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/connection"
)

// From converts the error of one attempt.
func From(err error) Info {
	if e, ok := As(err); ok {
		return e
	}
	if unanswered, ok := errors.AsType[*connection.Failure](err); ok {
		e := NoResponse(unanswered.Message, unanswered.Err)
		if refused, ok := errors.AsType[*connection.Refusal](e.Cause); ok {
			e.Cause = refused // for Builder.CauseOf
		}
		return e
	}
	if refused, ok := errors.AsType[*connection.Refusal](err); ok {
		e := fromInfo(refused.Message, refused.Info)
		e.TooManyConns = refused.TooManyConns
		return e
	}
	failure, ok := errors.AsType[*connect.Error](err)
	if !ok {
		return NoResponse("no response", err)
	}
	info := infoOf(failure)
	if info == nil {
		return fromCode(failure)
	}
	e := fromInfo(failure.Message(), info)
	e.TooManyConns = e.Reason == Overloaded && failure.Code() == connect.CodeUnavailable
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

// NoResponse returns the error of a node that did not answer, or that proved to be another
// one before it was asked.
func NoResponse(message string, cause error) Info {
	if wrong, ok := errors.AsType[*tls.CertificateVerificationError](cause); ok {
		message = "its certificate is not trusted: " + strings.TrimPrefix(wrong.Err.Error(), "x509: ")
	}
	return Info{Reason: Unavailable, Message: message, Cause: cause}
}

func fromInfo(message string, info *conclavev1.ErrorInfo) Info {
	return Info{
		Reason:     strings.TrimPrefix(info.GetReason().String(), "ERROR_REASON_"),
		Message:    message,
		Token:      info.GetToken(),
		RetryAfter: info.GetRetryAfter().AsDuration(),
		Details:    info,
	}
}

// fromCode converts errors that no handler of the service returned: they come
// from the network, a proxy or the HTTP server.
func fromCode(failure *connect.Error) Info {
	// Messages can always be encoded unless they have strings that are not UTF-8.
	if failure.Code() == connect.CodeInternal && !connect.IsWireError(failure) && errors.Is(failure, proto.Error) {
		return Info{Reason: Invalid, Message: "names, keys and other strings must be valid UTF-8"}
	}
	if failure.Code() == connect.CodeNotFound && strings.Contains(failure.Message(), nothingThere) {
		return Info{
			Reason: Unavailable, Message: "the endpoint is a node that does not support this request; upgrade it",
			Traits: Traits{NotConclave: true, UnknownCall: true},
		}
	}
	if !connect.IsWireError(failure) && strings.HasPrefix(strings.TrimPrefix(failure.Message(), "HTTP status "), "421 ") {
		return Info{Reason: Unavailable, Message: MisdirectedText, Traits: Traits{NotConclave: true}}
	}
	if status, ok := isNotConclave(failure); ok {
		return Info{Reason: Unavailable, Message: notConclaveText + " (" + status + ")", Traits: Traits{NotConclave: true}}
	}
	e := Info{Message: failure.Message()}
	switch failure.Code() {
	case connect.CodeInvalidArgument, connect.CodeOutOfRange:
		e.Reason = Invalid
	case connect.CodeResourceExhausted:
		e.Reason = TooLarge
	case connect.CodeUnimplemented:
		e.Reason = Unimplemented
	case connect.CodeDeadlineExceeded, connect.CodeCanceled:
		e.Reason, e.Message = Unavailable, "timed out waiting for a response"
	case connect.CodeUnavailable, connect.CodeUnknown, connect.CodeAborted, connect.CodeInternal:
		e.Reason = Unavailable
	default:
		e.Reason = Internal
	}
	if e.Reason == Unavailable && !connect.IsWireError(failure) {
		e = NoResponse("no response", failure.Unwrap())
		if errors.Is(failure, http.ErrSchemeMismatch) {
			e.Cause, e.NotConclave, e.Message = nil, true, "the server does not use TLS; use http://, not https://"
		}
	}
	return e
}

// nothingThere is what nodes of all releases answer to calls that they do not have.
const nothingThere = "API calls are POSTs to paths like /conclave.v1.KVService/Put"

const notConclaveText = "the endpoint is not a Conclave client port"

// MisdirectedText explains HTTP status 421.
const MisdirectedText = "the endpoint does not accept the host name; the node's --host-whitelist must list every host that clients use"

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

// At puts the URL of an endpoint into the error if that is not a Conclave node.
func (e Info) At(url string) Info {
	if !e.NotConclave {
		return e
	}
	return e.With(e.Reason, strings.Replace(e.Message, "the endpoint is", url+" is", 1), e.Cause)
}
