package cli

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestBlockedStandardErrorBlocksNoCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read, write := io.Pipe()
		a := New(nil, io.Discard, write, nil)
		a.QueueMessages()
		var want strings.Builder
		began := time.Now()
		for i := range 2 * maxQueuedMessages {
			if a.Notef("%d", i); i < maxQueuedMessages {
				fmt.Fprintf(&want, "conclave: %d\n", i)
			}
		}
		a.FlushMessages()
		if took := time.Since(began); took != messagePatience+flushPatience {
			t.Errorf("the messages took %v", took)
		}

		go func() {
			a.FlushMessages()
			_ = write.Close()
		}()
		if got, err := io.ReadAll(read); err != nil || string(got) != want.String() {
			t.Errorf("got %q, %v; want the first messages in order", got, err)
		}
	})
}
