package node

import (
	"errors"
	"io"
	"testing"
)

// An output that never recovers is reported too.
func TestLogQueueReportsAFailureAtOnce(t *testing.T) {
	reader, out := io.Pipe()
	full := errors.New("no space left")
	reader.CloseWithError(full)
	causes := make(chan error)
	q := &logQueue{out: out, failed: func(cause error) { causes <- cause }}
	go func() { _, _ = q.Write([]byte("line\n")) }()
	if cause := <-causes; !errors.Is(cause, full) {
		t.Errorf("the cause is %v", cause)
	}
}
