package released

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// Promise G7. A check sets the status at each stage of an upgrade. Its error is stored once that is finalized.
func TestChecksDuringAnUpgrade(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	now := launch.Conclave.Path(t)
	c := startCluster(t, 1, launch.Release(t, launch.LastRelease()))
	app := testkit.Value(conclave.Dial(t.Context(), c.urls))(t)
	defer app.Close()
	session := testkit.Value(app.NewSession(t.Context(), conclave.WithTTL(30*time.Second)))(t)
	var sick atomic.Bool
	web := testkit.Value(session.Register(t.Context(), conclave.Instance{Service: "web", ID: "a"}))(t)
	web.KeepChecked(time.Second, func(context.Context) error {
		if sick.Load() {
			return errors.New("sick")
		}
		return nil
	})
	await := func(status conclave.InstanceStatus, text string) {
		sick.Store(status == conclave.InstanceDown)
		testkit.Until(t, launch.Patience, "the status "+status.String()+" with the error "+text, func() bool {
			for i, err := range app.Instances(t.Context(), "web") {
				return err == nil && i.Status == status && i.CheckError == text
			}
			return false
		})
	}
	await(conclave.InstanceDown, "")
	await(conclave.InstanceServing, "")
	c.restartAll(now)
	await(conclave.InstanceDown, "")
	c.must(now, "upgrade", "finalize")
	await(conclave.InstanceDown, "sick")
}
