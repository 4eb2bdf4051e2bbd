package conformance

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// spares has driver processes that serve one case after another, each with a new client. A new JVM or Node.js
// process costs several times as much as a case.
type spares struct{ idle chan *driver }

// newSpares returns spares whose processes end with the test.
func newSpares(t *testing.T) *spares {
	s := &spares{idle: make(chan *driver, 24)}
	t.Cleanup(func() {
		for len(s.idle) > 0 {
			(<-s.idle).kill()
		}
	})
	return s
}

// canBorrow reports whether a spare can have these further variables. Others affect the whole process.
func canBorrow(env []string) bool {
	return !slices.ContainsFunc(env, func(variable string) bool { return !strings.HasPrefix(variable, "DRIVER_RELEASE_ON_DISCONNECT_MS=") })
}

// spends reports whether a request may block a thread for good, or changes the process's clock.
func spends(op string, with fields) bool {
	form, _ := with["form"].(string)
	return op == "block_log" || op == "skip" || slices.Contains([]string{"never", "blocking", "busy"}, form)
}

// take returns a driver whose process has the common variables, and whose client also has its own.
func (s *spares) take(t *testing.T, start command, common, own []string) *driver {
	select {
	case d := <-s.idle:
		variables := fields{}
		for _, variable := range own {
			name, value, _ := strings.Cut(variable, "=")
			variables[name] = value
		}
		_, err := d.send("open", variables)
		testkit.Must(t, err)
		return d
	default:
		return launchDriver(t, start, slices.Concat(common, own))
	}
}

// put keeps a driver if it closes its client soon, and otherwise kills it.
func (s *spares) put(d *driver) {
	if !d.closeClient() {
		d.kill()
		return
	}
	d.mu.Lock()
	d.formerID, d.events = d.lastID, nil
	clear(d.messages)
	d.log.Reset()
	d.stderr.Reset()
	d.mu.Unlock()
	select {
	case s.idle <- d:
	default:
		d.kill()
	}
}

// closeClient reports whether the driver has ended all requests and its client.
func (d *driver) closeClient() bool {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	d.mu.Lock()
	spent := d.spent
	d.mu.Unlock()
	if spent {
		return false
	}
	for id, err := d.send("reset", nil); err == nil; {
		m, changed := d.take(id, "")
		if changed == nil {
			return m.Error == ""
		}
		select {
		case <-changed:
		case <-d.exited:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return false
}
