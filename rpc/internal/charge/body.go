package charge

import (
	"context"
	"encoding/binary"
	"io"
	"net/http"
	"strings"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/edge"
)

const (
	// unknownBytes is assumed for a large request of unknown size, and for a compressed one.
	unknownBytes = 4 << 20
	// maxBytes is the size above which every API rejects a message without keeping it.
	maxBytes = 16 << 20
	// envelopeBytes is the size of the flags and the length that precede a message of gRPC or of a stream.
	envelopeBytes = 5
)

// body holds memory for each large message of a request before it is read.
type body struct {
	io.ReadCloser
	ctx     context.Context
	account *budget.Account
	// shared is set for a call over HTTP/2. If it waited, its unread data would block the connection.
	shared bool
	// enveloped is set if each message has an envelope, of which filled bytes are in head.
	enveloped bool
	head      [envelopeBytes]byte
	filled    int
	// left is what remains of the current message. arriving is set while that has memory of its own.
	left     int64
	arriving bool
}

// meterBody replaces the body of a request. If its size is known, it holds memory for it.
func meterBody(r *http.Request, account *budget.Account) error {
	if r.Body == nil || r.Body == http.NoBody || edge.Endless(r.URL.Path) {
		return nil
	}
	kind := r.Header.Get("Content-Type")
	b := &body{
		ReadCloser: r.Body, ctx: r.Context(), account: account, shared: r.ProtoMajor > 1,
		enveloped: strings.HasPrefix(kind, "application/grpc") || strings.HasPrefix(kind, "application/connect+"),
	}
	r.Body = b
	switch encoding := r.Header.Get("Content-Encoding"); {
	case b.enveloped:
		return nil
	case encoding != "" && encoding != "identity":
		return b.begin(unknownBytes)
	case r.ContentLength < 0:
		b.left = budget.FreeUpload
		return nil
	}
	return b.begin(r.ContentLength)
}

// begin holds memory for a message instead of the previous one.
func (b *body) begin(size int64) error {
	held := int(min(size, maxBytes))
	if b.left = size; !b.account.TryUpload(held) {
		if b.shared && !b.account.Streams() {
			return budget.ErrOverloaded
		}
		if err := b.account.Upload(b.ctx, func() int { return held }); err != nil {
			return err
		}
	}
	if b.arriving = held > budget.FreeUpload; b.arriving {
		b.account.Transfer.Begin()
	}
	return nil
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (n int, err error) {
	if b.enveloped && b.left == 0 {
		return b.readEnvelope(p)
	}
	if b.enveloped {
		p = p[:min(int64(len(p)), b.left)]
	}
	n, err = b.ReadCloser.Read(p)
	b.account.Transfer.Moved(n)
	if b.left -= int64(n); b.arriving && (b.left <= 0 || err != nil) {
		b.arriving = false
		b.account.Transfer.End()
	}
	if b.left < 0 && err == nil { // its size is not known
		err = explain(b.begin(unknownBytes))
	}
	return n, err
}

func (b *body) readEnvelope(p []byte) (int, error) {
	if b.filled == 0 && b.account.Streams() {
		b.account.TryUpload(0) // the previous message has been handled
	}
	n, err := b.ReadCloser.Read(p[:min(len(p), envelopeBytes-b.filled)])
	if b.filled += copy(b.head[b.filled:], p[:n]); b.filled < envelopeBytes {
		return n, err
	}
	size := int64(binary.BigEndian.Uint32(b.head[1:]))
	held := size
	if compressed := b.head[0]&1 != 0; compressed {
		held = max(size, min(1000*size, unknownBytes)) // no more than gzip can expand to
	}
	if rejection := b.begin(held); rejection != nil {
		return 0, explain(rejection)
	}
	b.filled, b.left = 0, size
	return n, err
}

func explain(err error) error {
	if err == nil {
		return nil
	}
	return apierror.Connect(apierror.From(err))
}
