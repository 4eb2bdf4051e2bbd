package rpc

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/test/sim/simtest"
)

// A client that does not read for long loses its backup, which the cluster no longer keeps files
// for from then on. When it reads again, it is told why. A slow one gets everything.
func TestBackupOfAClientThatStalls(t *testing.T) {
	simtest.Real(t)
	for pause, want := range map[time.Duration]error{backupPatience - time.Second: nil, backupPatience + time.Hour: errStalled} {
		synctest.Test(t, func(t *testing.T) {
			began, sent := time.Now(), 0
			released := make(chan time.Duration, 1)
			err := pump(t.Context(), func(out io.Writer) (err error) {
				for i := 0; i < 5 && err == nil; i++ {
					_, err = out.Write(make([]byte, backupBytes))
				}
				released <- time.Since(began)
				return err
			}, func(data []byte) error {
				<-time.After(pause)
				sent += len(data)
				return nil
			})
			if !errors.Is(err, want) || want == nil && sent != 5*backupBytes {
				t.Errorf("%d bytes were sent to a client that reads every %s, and it got %v, want %v", sent, pause, err, want)
			}
			if after := <-released; want != nil && after > backupPatience {
				t.Errorf("the files were kept for %s", after)
			}
		})
	}
}

func TestBackupFromAPeerThatDisconnects(t *testing.T) {
	err := pump(t.Context(), func(io.Writer) error { return fmt.Errorf("peer: %w", io.ErrUnexpectedEOF) }, func([]byte) error { return nil })
	if err == nil {
		t.Error("an incomplete backup ends without an error")
	}
}
