package snapshot

import (
	"context"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/migrate"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// report shows what a Move reports.
func reportProgress(p *output.Progress, r migrate.Report) {
	switch {
	case r.Note != "":
		p.Note(r.Note)
	case r.Stage == migrate.Following:
		p.Show(string(r.Stage), true, func(time.Duration) string { return following(r) })
	default:
		p.Keys(string(r.Stage), r.Done, r.Total, r.Bytes)
	}
}

func following(r migrate.Report) string {
	if behind := r.Head - r.Revision; behind > 0 {
		return fmt.Sprintf("following: at revision %d, %d behind; Ctrl-C to cut over", r.Revision, behind)
	}
	return fmt.Sprintf("following: at revision %d, up to date; Ctrl-C to cut over", r.Revision)
}

// connect returns the client after checking, within --timeout, that the cluster responds.
func connect(ctx context.Context, a *cli.App, what string) (*conclave.Client, error) {
	return a.DialProbed(ctx, what, func(ctx context.Context, c *conclave.Client) error {
		for _, err := range c.Mutexes(ctx, "conclave-probe") { // a list requires no permission
			return err
		}
		return nil
	})
}

// connectCluster is connect for a namespace that need not exist or have a quorum.
func connectCluster(ctx context.Context, a *cli.App, what string) (*conclave.Client, error) {
	return a.DialProbed(ctx, what, func(ctx context.Context, c *conclave.Client) error {
		_, _, err := c.Members(ctx)
		return err
	})
}
