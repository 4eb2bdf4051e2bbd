package etcdv2

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// The codes of etcd's errors.
const (
	codeKeyNotFound        = 100
	codeTestFailed         = 101
	codeNotFile            = 102
	codeNotDir             = 104
	codeNodeExist          = 105
	codeRootReadOnly       = 107
	codeDirNotEmpty        = 108
	codePrevValueRequired  = 201
	codeTTLNaN             = 202
	codeIndexNaN           = 203
	codeInvalidField       = 209
	codeInvalidForm        = 210
	codeRefreshValue       = 211
	codeRefreshTTLRequired = 212
	codeUnauthorized       = 110
	codeRaftInternal       = 300
	codeIndexCleared       = 401
)

// kinds are what each code says, and the HTTP status if that is not 400.
var kinds = map[int]struct {
	message string
	status  int
}{
	codeKeyNotFound:        {"Key not found", http.StatusNotFound},
	codeTestFailed:         {"Compare failed", http.StatusPreconditionFailed},
	codeNotFile:            {"Not a file", http.StatusForbidden},
	codeNotDir:             {"Not a directory", http.StatusBadRequest},
	codeNodeExist:          {"Key already exists", http.StatusPreconditionFailed},
	codeRootReadOnly:       {"Root is read only", http.StatusBadRequest},
	codeDirNotEmpty:        {"Directory not empty", http.StatusForbidden},
	codePrevValueRequired:  {"PrevValue is Required in POST form", http.StatusBadRequest},
	codeTTLNaN:             {"The given TTL in POST form is not a number", http.StatusBadRequest},
	codeIndexNaN:           {"The given index in POST form is not a number", http.StatusBadRequest},
	codeInvalidField:       {"Invalid field", http.StatusBadRequest},
	codeInvalidForm:        {"Invalid POST form", http.StatusBadRequest},
	codeRefreshValue:       {"Value provided on refresh", http.StatusBadRequest},
	codeRefreshTTLRequired: {"A TTL must be provided on refresh", http.StatusBadRequest},
	codeUnauthorized:       {"The request requires user authentication", http.StatusUnauthorized},
	codeRaftInternal:       {"Raft Internal Error", http.StatusInternalServerError},
	codeIndexCleared:       {"The event in requested index is outdated and cleared", http.StatusBadRequest},
}

// fault is an error as etcd tells it.
type fault struct {
	Code    int    `json:"errorCode"`
	Message string `json:"message"`
	Cause   string `json:"cause,omitempty"`
	Index   int64  `json:"index"`
	// status is the HTTP status.
	status int
}

// Error is for the error interface.
func (f *fault) Error() string { return f.Message + " (" + f.Cause + ")" }

// fail makes an error. The index is that of the state that it is about; 0 for a
// request that is wrong in itself.
func fail(code int, cause string, index int64) *fault {
	return &fault{Code: code, Message: kinds[code].message, Cause: cause, Index: index, status: kinds[code].status}
}

// write answers with the error.
func (f *fault) write(w http.ResponseWriter) {
	body, err := json.Marshal(f)
	if err != nil {
		panic("etcdv2: an error cannot be encoded: " + err.Error())
	}
	w.Header().Set("X-Etcd-Index", strconv.FormatInt(f.Index, 10))
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(f.status)
	_, _ = w.Write(append(body, '\n'))
}

// unauthorized are the reasons of refusals by the rights.
var unauthorized = []logv1.Reason{
	logv1.Reason_REASON_PERMISSION_DENIED, logv1.Reason_REASON_NOT_OWNER,
	logv1.Reason_REASON_NOT_LOGGED_IN, logv1.Reason_REASON_INVALID_TOKEN,
}

// isUnauthorized reports whether the rights refused a call.
func isUnauthorized(err error) bool {
	refused, ok := errors.AsType[*api.RefusedError](err)
	return ok && slices.Contains(unauthorized, refused.Refusal.GetReason())
}

// explain puts an error in etcd's terms. What it does not know is told to the
// log only.
func (s *Server) explain(ctx context.Context, err error) *fault {
	var told *fault
	var refused *api.RefusedError
	switch {
	case errors.As(err, &told):
		return told
	case isUnauthorized(err):
		return fail(codeUnauthorized, "conclave: "+apierror.Reword(err.Error()), 0)
	case errors.As(err, &refused):
		return fail(codeRaftInternal, "conclave: "+apierror.Reword(refused.Error()), 0)
	case errors.Is(err, feed.ErrNamespaceDropped):
		return fail(codeRaftInternal, "conclave: the namespace was deleted", 0)
	case errors.Is(err, api.ErrStopped), errors.Is(err, feed.ErrClosed), s.draining.Err() != nil && ctx.Err() != nil:
		return fail(codeRaftInternal, "etcdserver: server stopped", 0)
	case errors.Is(err, api.ErrOverloaded):
		return exhausted("etcdserver: too many requests", err)
	case errors.Is(err, api.ErrNoSpace):
		cause := "etcdserver: mvcc: database space exceeded"
		if full, ok := errors.AsType[*api.MemoryError](err); ok {
			cause += ": " + full.Error()
		}
		return exhausted(cause, err)
	case errors.Is(err, api.ErrTooLarge):
		return fail(codeRaftInternal, "etcdserver: request is too large", 0)
	case errors.Is(err, api.ErrOutcomeUnknown), errors.Is(err, api.ErrNoLeader),
		errors.Is(err, api.ErrUnavailable), ctx.Err() != nil:
		return fail(codeRaftInternal, "etcdserver: request timed out", 0)
	}
	s.config.Log.Error().Err(err).Msg("an etcd v2 API call failed with an unexpected error")
	return fail(codeRaftInternal, "conclave: internal server error; see the server's log", 0)
}

// exhausted reports a lack of capacity. A namespace's quota gets status 429, because v2 clients
// discard the body of a 5xx response, report a lost leader and try the other nodes.
func exhausted(cause string, err error) *fault {
	f := fail(codeRaftInternal, cause, 0)
	if over, ok := errors.AsType[*cluster.QuotaError](err); ok {
		f.Cause, f.status = cause+": "+over.Error(), http.StatusTooManyRequests
	}
	return f
}
