package connection

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// silentAfter responds with so many empty messages, and then with nothing.
type silentAfter int

func (n silentAfter) RoundTrip(req *http.Request) (*http.Response, error) {
	if n == 0 {
		<-req.Context().Done()
		return nil, req.Context().Err()
	}
	body, w := io.Pipe()
	context.AfterFunc(req.Context(), func() { w.CloseWithError(req.Context().Err()) })
	go func() {
		for range n {
			_, _ = w.Write(binary.BigEndian.AppendUint32([]byte{0}, 0)) // the test counts them
		}
	}()
	return &http.Response{StatusCode: http.StatusOK, ProtoMajor: 1, Header: http.Header{"Content-Type": req.Header["Content-Type"]}, Body: body}, nil
}

func TestSilentStreamEndsOverHTTP1(t *testing.T) {
	for _, messages := range []silentAfter{0, 2} {
		synctest.Test(t, func(t *testing.T) {
			pool := NewPool(Config{})
			defer pool.Close(errors.New("closed"))
			s := newServices(&http.Client{Transport: messages}, "http://node")
			s.version = &version{pool: pool, http1: time.Now().Add(time.Hour)}
			began, received := time.Now(), silentAfter(0)
			stream, err := s.WatchInstances(t.Context(), &conclavev1.WatchInstancesRequest{})
			if err == nil {
				for ; stream.Receive(); received++ {
				}
				err = stream.Err()
			}
			_, reopens := errors.AsType[*Refusal](err)
			if received != messages || time.Since(began) != maxQuiet || reopens != (messages > 0) || !reopens && connect.CodeOf(err) != connect.CodeUnavailable {
				t.Errorf("%d of %d messages, then after %v: %v", received, messages, time.Since(began), err)
			}
		})
	}
}
