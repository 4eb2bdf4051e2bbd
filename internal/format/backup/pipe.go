package backup

import (
	"cmp"
	"io"
)

// Pipe runs write and read concurrently, connected by a pipe, and returns when both have. It
// returns the error of the one that failed first.
func Pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	in, out := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := write(out)
		written <- err // before the reader can notice
		_ = out.CloseWithError(err)
	}()
	defer func() { _ = in.Close() }() // if read panics
	err := read(in)
	select {
	case failed := <-written:
		return cmp.Or(failed, err)
	default:
		_ = in.CloseWithError(err)
		return cmp.Or(err, <-written)
	}
}
