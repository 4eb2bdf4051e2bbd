package charge

import (
	"net/http"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/rpc/apierror"
)

var errorWriter = connect.NewErrorWriter()

// Handler gives each request an account until its response is written. mayHold selects the paths that pass at
// a full node, until their handlers know whether a request is a renewal or a release.
func Handler(node *budget.Node, mayHold func(path string) bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn := budget.ConnOf(r.Context())
		if r.ProtoMajor == 1 {
			conn.Carries(budget.HTTP1Bytes)
		}
		account := node.Account(conn, budget.RequestBytes)
		defer account.Close()
		if account.Transfer = node.Transfer(cutter(w, conn)); r.ProtoMajor > 1 {
			account.Transfer.Sharing(conn)
		}
		err := account.Arrive(mayHold(r.URL.Path))
		if r = r.WithContext(budget.WithAccount(r.Context(), account)); err == nil {
			err = meterBody(r, account)
		}
		if err == nil {
			next.ServeHTTP(&response{ResponseWriter: w, account: account}, r)
			return
		}
		w.Header().Set("Retry-After", "1")
		if r.ProtoMajor == 1 || !conn.Admitted() { // the body is not read, or the client would keep the connection
			w.Header().Set("Connection", "close")
		}
		_ = errorWriter.Write(w, r, apierror.Connect(apierror.From(err))) // the client may be gone
	})
}

// cutter returns a function that ends a request and, if that has not helped, its connection.
func cutter(w http.ResponseWriter, conn *budget.Conn) func() {
	tried := false
	return func() {
		if tried {
			conn.Cut()
		}
		tried = true
		control, past := http.NewResponseController(w), time.Unix(1, 0)
		_, _ = control.SetReadDeadline(past), control.SetWriteDeadline(past)
	}
}

// response reports the progress of its writes.
type response struct {
	http.ResponseWriter
	account *budget.Account
}

// Unwrap is for http.ResponseController.
func (r *response) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// Write implements http.ResponseWriter.
func (r *response) Write(p []byte) (written int, err error) {
	r.account.Transfer.Begin()
	defer r.account.Transfer.End()
	for {
		n, err := r.ResponseWriter.Write(p[written:min(written+budget.PieceBytes/4, len(p))])
		if written += n; err != nil || written == len(p) {
			return written, err
		}
		r.account.Transfer.Moved(n)
	}
}

// Flush implements http.Flusher.
func (r *response) Flush() { _ = r.FlushError() }

// FlushError is for http.ResponseController.
func (r *response) FlushError() error {
	r.account.Transfer.Begin()
	defer r.account.Transfer.End()
	return http.NewResponseController(r.ResponseWriter).Flush()
}
