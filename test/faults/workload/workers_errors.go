package workload

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// blockingCalls are the methods whose wait outlives the call.
var blockingCalls = []string{"AcquireMutex", "AcquireLocks", "Campaign", "ClaimJobs"}

// rareErrors is a transport that often fails unary calls in the ways that docs/contributing/client-protocol.md permits.
// It stops when the crew's disruptions end.
type rareErrors struct {
	next *http.Transport
	*crew
}

// RoundTrip implements http.RoundTripper.
func (t rareErrors) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Header.Get("Content-Type") != "application/proto" || req.Body == nil || isClosed(t.ending) || !t.chance(4) {
		return t.next.RoundTrip(req)
	}
	body, err := io.ReadAll(req.Body)
	if err := errors.Join(err, req.Body.Close()); err != nil {
		return nil, err
	}
	// deliver sends the request, and discards its response.
	deliver := func(ctx context.Context, timeout time.Duration) (responded bool) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		sent := req.Clone(ctx)
		sent.Body, sent.GetBody = io.NopCloser(bytes.NewReader(body)), nil
		res, err := t.next.RoundTrip(sent)
		return err == nil && res.Body.Close() == nil
	}
	rejections := []string{"NO_QUORUM", "SHUTTING_DOWN", "OVERLOADED"}
	switch t.rand.IntN(4) {
	case 0:
		return failure(req, rejections[t.rand.IntN(3)])
	case 1: // a proxy gives up, and delivers the request later
		time.AfterFunc(t.scale(3*time.Second), func() { deliver(context.Background(), time.Second) })
		page := httptest.NewRecorder()
		http.Error(page, "gateway timeout", http.StatusGatewayTimeout)
		return page.Result(), nil
	}
	method := req.URL.Path[strings.LastIndex(req.URL.Path, "/")+1:]
	if !deliver(req.Context(), t.scale(2*time.Second)) && slices.Contains(blockingCalls, method) {
		return failure(req, rejections[t.rand.IntN(2)])
	}
	return failure(req, "OUTCOME_UNKNOWN")
}

// failure returns a node's response with an error reason.
func failure(req *http.Request, reason string) (*http.Response, error) {
	detail, err := connect.NewErrorDetail(&conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason(conclavev1.ErrorReason_value["ERROR_REASON_"+reason])})
	if err != nil {
		return nil, err
	}
	failed, res := connect.NewError(connect.CodeUnavailable, errors.New("injected "+reason)), httptest.NewRecorder()
	failed.AddDetail(detail)
	if err := connect.NewErrorWriter().Write(res, req, failed); err != nil {
		return nil, err
	}
	return res.Result(), nil
}
