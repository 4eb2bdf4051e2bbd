package servertest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
)

type lines struct {
	sync.Mutex
	text strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.Lock()
	defer l.Unlock()
	return l.text.Write(p)
}

// A wrong address is heard of without a logger, once, and with the reason.
func TestWrongAddressIsHeardOf(t *testing.T) {
	testtier.Slow(t)
	before, heard := slog.Default(), &lines{}
	slog.SetDefault(slog.New(slog.NewTextHandler(heard, nil)))
	defer slog.SetDefault(before)
	c, err := conclave.Dial(t.Context(), []string{"http://127.0.0.1:1", "http://127.0.0.1:2"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for range 2 {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		if _, err := c.Get(ctx, "a"); err == nil {
			t.Error("somebody answers there")
		}
		cancel()
	}
	if err := c.Close(); err != nil { // writes the pending records
		t.Fatal(err)
	}
	heard.Lock()
	defer heard.Unlock()
	text := heard.text.String()
	if strings.Count(text, "\n") != 1 || !strings.Contains(text, "connection refused") || !strings.Contains(text, "127.0.0.1:1") {
		t.Errorf("logged:\n%s", text)
	}
}

func TestWaitForAnswer(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := conclave.Dial(ctx, []string{"http://127.0.0.1:1"}, conclave.WaitForAnswer()); !errors.Is(err, conclave.ErrUnavailable) {
		t.Errorf("nobody answers: %v", err)
	}
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	ctx, cancel = context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err = conclave.Dial(ctx, []string{mute.Addr().String()}, conclave.WaitForAnswer())
	if !errors.Is(err, conclave.ErrUnavailable) || !strings.Contains(err.Error(), mute.Addr().String()) {
		t.Errorf("the address says nothing: %v", err)
	}
	c, err := conclave.Dial(t.Context(), endpoints, conclave.WaitForAnswer())
	if err != nil {
		t.Fatal(err)
	}
	_ = c.Close()
}
