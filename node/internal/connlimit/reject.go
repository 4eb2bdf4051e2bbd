package connlimit

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/security/secure"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

const (
	// maxLeaving is how many rejected connections may wait for their response. One more
	// closes the oldest without a response.
	maxLeaving = 256
	// responseTimeout is how long one may take to send a request and get the response.
	responseTimeout = time.Second
	// retryAfter is how long a client should wait before it tries again.
	retryAfter = time.Second
)

// rejection is the response to a rejected connection: an HTTP response with an error of the
// API, which clients treat like that of a call.
var rejection = rejectionResponse()

func rejectionResponse() []byte {
	info, err := proto.Marshal(&conclavev1.ErrorInfo{
		Reason:     conclavev1.ErrorReason_ERROR_REASON_OVERLOADED,
		RetryAfter: durationpb.New(retryAfter),
	})
	if err != nil {
		panic(err) // the message is constant
	}
	body := fmt.Sprintf(`{"code":"unavailable","message":"the request had no effect, because this node has too many connections; use another node, or try again in %v",`+
		`"details":[{"type":"conclave.v1.ErrorInfo","value":%q,"debug":{"reason":"ERROR_REASON_OVERLOADED"}}]}`+"\n",
		retryAfter, base64.RawStdEncoding.EncodeToString(info))
	return fmt.Appendf(nil, "HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nRetry-After: %.0f\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", retryAfter.Seconds(), len(body), body)
}

// reject responds to and closes a connection in the background.
func (d *Limiter) reject(conn net.Conn, gate secure.Gate) {
	leave, _ := d.leaving.Add(conn)
	go func() {
		defer leave()
		defer func() { _ = conn.Close() }()
		deadline := time.Now().Add(responseTimeout)
		ctx, cancel := context.WithDeadline(context.Background(), deadline)
		defer cancel()
		conn, _, err := gate.Enter(ctx, conn)
		if err != nil {
			return
		}
		_ = conn.SetDeadline(deadline)
		// Clients ignore a response that comes before their request.
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			return
		}
		if _, err := conn.Write(rejection); err != nil {
			return
		}
		// Closing a connection with unread data resets it, and may lose the response.
		if half, ok := conn.(interface{ CloseWrite() error }); !ok || half.CloseWrite() != nil {
			return
		}
		_, _ = io.Copy(io.Discard, conn)
	}()
}
