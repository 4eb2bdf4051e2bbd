package workload

import (
	"encoding/binary"
	"io"
	"net/http"
	"strings"

	conclave "github.com/conclavehq/conclave/sdk"
)

// confirmationKey is the context key of the function that a confirmingTransport calls. If it returns an error, the
// stream breaks.
type confirmationKey struct{}

// confirmingTransport reports when the server has confirmed a watch, which the SDK reveals only with progress
// events. It has no shared streams, so each watch is a request.
type confirmingTransport struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t confirmingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if strings.HasSuffix(req.URL.Path, "/WatchMany") {
		return &http.Response{StatusCode: http.StatusNotFound, ProtoMajor: 2, Body: http.NoBody}, req.Body.Close()
	}
	res, err := t.RoundTripper.RoundTrip(req)
	if confirmed, ok := req.Context().Value(confirmationKey{}).(func() error); ok && err == nil && res.StatusCode == http.StatusOK && strings.HasSuffix(req.URL.Path, "/Watch") {
		res.Body = &confirmingBody{ReadCloser: res.Body, confirmed: confirmed}
	}
	return res, err
}

// confirmingBody calls confirmed when its reader asks for what follows the first message.
type confirmingBody struct {
	io.ReadCloser
	confirmed func() error // nil after the first message
	head      []byte
	broken    error
}

// Read implements io.Reader.
func (b *confirmingBody) Read(p []byte) (int, error) {
	const prefix, endOfStream = 5, 2 // of Connect's envelopes
	if b.confirmed != nil && len(b.head) >= prefix && len(b.head) >= prefix+int(binary.BigEndian.Uint32(b.head[1:])) {
		if b.head[0]&endOfStream == 0 {
			b.broken = b.confirmed()
		}
		b.confirmed = nil
	}
	if b.broken != nil {
		return 0, b.broken
	}
	n, err := b.ReadCloser.Read(p)
	if b.confirmed != nil {
		b.head = append(b.head, p[:n]...)
	}
	return n, err
}

// confirmingClient returns a client like c.sdk with a confirmingTransport. The caller closes it.
func (c *client) confirmingClient() (*conclave.Client, error) {
	p, where := c.load.pool, c.routeAs(userOf(c.workload, c.via))
	return p.ownSDK(where, c.sdk.Endpoints(), conclave.WithHTTPClient(&http.Client{Transport: confirmingTransport{p.transport}}))
}
