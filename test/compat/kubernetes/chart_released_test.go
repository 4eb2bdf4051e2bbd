package kubernetes

import (
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/version"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// releasedChart is the chart of a release.
type releasedChart struct {
	commit, appVersion string
	// reused has the flags that give the current chart the behavior that it has with only the release's values.
	reused string
}

var releasedCharts = []releasedChart{
	{"0a7823b5", "0.4.0-dev", "--set guards.admissionPolicy=false"},
	{"431b9a69", "0.5.0-dev", ""},
}

// Promise U1: the release's values are still valid, and change no field of its StatefulSet that is immutable.
func TestChartTakesReleasedValues(t *testing.T) {
	for _, chart := range releasedCharts {
		t.Run(chart.commit, chart.testValues)
	}
}

func (chart releasedChart) testValues(t *testing.T) {
	env := append(helmEnv(t), "OLD="+launch.Source(t, chart.commit)+"/deploy/helm", "OPTIONS="+allOptions, "REUSED="+chart.reused)
	manual.Run(t, manual.Root(t), env, `
		immutable() {
			helm template conclave "$1" -f $OLD/values.yaml -f <(echo "$2") --show-only templates/statefulset.yaml |
				awk '/^  [a-z]/ { keep = $1 ~ /^(selector|serviceName|podManagementPolicy|volumeClaimTemplates):/ } keep'
		}
		for values in '{}' "$OPTIONS"; do
			immutable $OLD "$values" >~/old
			grep volumeClaimTemplates ~/old
			immutable deploy/helm "$values" | diff ~/old -
		done
		# As with --reuse-values, which omits new defaults.
		cp -rL deploy/helm ~/reused; cp $OLD/values.yaml ~/reused
		helm template conclave ~/reused -f <(echo "$OPTIONS") |
			diff - <(helm template conclave deploy/helm -f <(echo "$OPTIONS") $REUSED)`)
}

// Promises U1, U2: an installation of the release's chart upgrades with its values unchanged, and rolls back.
func TestChartOfTheReleaseUpgrades(t *testing.T) {
	t.Parallel()
	for _, chart := range releasedCharts {
		t.Run(chart.commit, chart.testUpgrade)
	}
}

func (chart releasedChart) testUpgrade(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, "conclave", "conclave:"+chart.appVersion)
	released := strings.NewReplacer("deploy/helm", launch.Source(t, chart.commit)+"/deploy/helm", ",image.tag=$VERSION", "",
		" --set guards.allowUnready=false", "")
	s.step(released.Replace(s.openInstallation()))
	s.step(s.blocks("Installations without auth.required", 1)[0])
	s.wantVersion(chart.appVersion)

	s.step("helm upgrade conclave deploy/helm --reset-then-reuse-values")
	s.healthy(3, "hello")
	s.wantVersion(version.Version)
	s.step(s.cli(0, "upgrade status"), "upgrade: not finalized")

	s.step("helm rollback conclave")
	s.healthy(3, "hello")
	s.wantVersion(chart.appVersion)

	s.step("change; kubectl rollout status statefulset conclave")
	s.eventually(s.cli(0, "upgrade finalize"))
	s.step("change --set auth.required=true; kubectl rollout status statefulset conclave; configured")
	s.healthy(3, "hello")
	s.step(s.blocks("Copy backups off-site", 2)[1])
}
