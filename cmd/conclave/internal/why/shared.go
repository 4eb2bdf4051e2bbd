package why

import (
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/rate"
	conclave "github.com/conclavehq/conclave/sdk"
)

func (w *explainer) counter() error {
	c, err := w.client.Counter(w.name).Info(w.ctx)
	if err != nil || c.Value == 0 && c.Given == 0 && len(c.Waiters) == 0 {
		return err
	}
	w.count(0, c)
	for _, waiter := range c.Waiters {
		w.printf(1, "%s waits for it to reach %d since %s", waiter.Card, waiter.AtLeast, output.FormatTime(waiter.Card.Since))
	}
	if len(c.Waiters) > 0 {
		w.printf(0, "to release the first waiter: %s counter add %s %d", w.command, output.ShellQuote(w.name), c.Waiters[0].AtLeast-c.Value)
		if c.Value == 0 && c.Waiters[0].AtLeast == 1 {
			w.printf(0, "if it is a gate: %s barrier open %s", w.command, output.ShellQuote(w.name))
		}
	}
	return nil
}

func (w *explainer) count(depth int, c *conclave.CounterInfo) {
	if len(c.Waiters) == 0 {
		w.printf(depth, "counter %q is at %d and has no waiters", c.Name, c.Value)
		return
	}
	w.printf(depth, "counter %q is at %d", c.Name, c.Value)
}

func (w *explainer) rate() error {
	r, err := w.client.Rate(w.name).Info(w.ctx)
	if err != nil || r.Tokens == 0 {
		return err
	}
	by := "its clients"
	if r.Set {
		by = "an administrator"
	}
	w.printf(0, "rate limit %q allows %s with a burst of %d, as set by %s", w.name, rate.Format(r), r.Burst, by)
	switch next := nextToken(r); {
	case next > 0:
		w.printf(1, "no tokens are left; the next is available in %s, and the bucket is full in %s", output.FormatDuration(next), output.FormatDuration(r.FullIn))
	case r.FullIn > 0:
		w.printf(1, "tokens left: %d; the bucket is full in %s", r.Left, output.FormatDuration(r.FullIn))
	default:
		w.printf(1, "the bucket is full")
	}
	if r.FullIn > 0 {
		w.printf(1, "the clients that took tokens are not recorded")
	}
	w.printf(0, "to raise the limit: %s limit set %s --rate N/TIME", w.command, output.ShellQuote(w.name))
	return nil
}

// nextToken returns how long until a token can be taken, 0 if there is one.
func nextToken(r *conclave.RateInfo) time.Duration {
	if r.Left > 0 {
		return 0
	}
	others := time.Duration(float64(r.Period) * float64(r.Burst-1) / float64(r.Tokens))
	return max(r.FullIn-others, time.Millisecond)
}

func (w *explainer) group() error {
	g, err := w.client.Group(w.name).Info(w.ctx)
	if err != nil || g.Size == 0 {
		return err
	}
	w.printf(0, "group %q divides %d partitions among %d members", w.name, g.Of, g.Size)
	for _, m := range g.Members {
		missing := m.Quota - len(m.Partitions)
		switch {
		case m.Quota == 0 && len(m.Surplus) == 0 && time.Since(m.Card.Since) < 5*time.Second:
			w.printf(1, "%s joined at %s, and gets its share about a second later", m.Card, output.FormatTime(m.Card.Since))
		case len(m.Partitions) == 0:
			w.printf(1, "%s has no partitions", m.Card)
		default:
			w.printf(1, "%s has %s", m.Card, m.Partitions)
		}
		if missing > 0 {
			w.printf(2, "it waits for %d more, until other members release them", missing)
		}
		if len(m.Surplus) > 0 {
			w.printf(2, "it was asked at %s to release %s, and still holds them", output.FormatTime(m.Asked), m.Surplus)
			w.printf(2, "to remove it: %s partitions break %s %d --reason TEXT", w.command, output.ShellQuote(w.name), m.Lease)
			w.waits(2, m.Lease, m.Card, nil)
		}
	}
	return nil
}
