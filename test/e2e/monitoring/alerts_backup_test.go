package monitoring

import (
	"os"
	"os/exec"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// The behavior of alerts over hours and days, in simulated time.
func TestAlertsOverTime(t *testing.T) {
	t.Parallel()
	program, err := exec.LookPath("promtool")
	if err != nil && os.Getenv("CI") == "" {
		t.Skip("needs promtool, such as Debian's")
	}
	testkit.Must(t, err)
	if out, err := exec.CommandContext(t.Context(), program, "test", "rules", "testdata/backup_alert.yaml", "testdata/growth_alerts.yaml").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
