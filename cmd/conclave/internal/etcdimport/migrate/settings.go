package migrate

import (
	"context"
	"errors"

	"github.com/conclavehq/conclave/internal/format/archive"
	"github.com/conclavehq/conclave/internal/format/restored"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Settings implements archive.Settled.
func (m *Moment) Settings(ctx context.Context, visit func(archive.Settings) error) error {
	for r, err := range m.client.Rates(ctx, "", conclave.OnlySet()) {
		if err != nil {
			return err
		}
		rate := archive.Rate{Name: r.Name, Tokens: r.Tokens, Burst: r.Burst, Period: r.Period}
		if err := visit(archive.Settings{Rates: []archive.Rate{rate}}); err != nil {
			return err
		}
	}
	for c, err := range m.client.Counters(ctx, "") {
		if err != nil {
			return err
		}
		counter := archive.Counter{Name: c.Name, Value: c.Value, Given: c.Given}
		if err := visit(archive.Settings{Counters: []archive.Counter{counter}}); err != nil {
			return err
		}
	}
	return nil
}

// restoreSettings sets what an archive has, in a namespace that continues at a revision. It can be repeated.
func restoreSettings(ctx context.Context, client *conclave.Client, s archive.Settings, revision int64) error {
	for _, c := range s.Counters {
		var options []conclave.SetOption
		if c.Given > 0 {
			options = append(options, conclave.GivenElsewhere())
			c.Value = max(c.Value, restored.LastID(revision))
		}
		_, err := client.Counter(c.Name).Set(ctx, c.Value, options...)
		if err != nil && !errors.Is(err, conclave.ErrOutOfBounds) { // IDs above were given here before
			return err
		}
	}
	for _, r := range s.Rates {
		if err := client.Rate(r.Name).Set(ctx, conclave.Per(r.Period, int(r.Tokens)), conclave.Burst(int(r.Burst))); err != nil {
			return err
		}
	}
	return nil
}
