package released

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// Every production node has edited its configuration file. If the package's version of it changes, even in a comment,
// dpkg asks which to keep, and an unattended upgrade fails.
func TestPackagedConfigurationIsUnchanged(t *testing.T) {
	const file = "deploy/package/conclave.yaml"
	released := testkit.Value(os.ReadFile(filepath.Join(launch.Source(t, launch.LastRelease()), file)))(t)
	if current := testkit.Value(os.ReadFile(filepath.Join(manual.Root(t), file)))(t); !bytes.Equal(current, released) {
		t.Errorf("%s differs from that of the last release", file)
	}
}
