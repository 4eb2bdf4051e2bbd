package kubernetes

import (
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/version"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// Promise U1: the last release's values are still valid, and change no field of its StatefulSet that is immutable.
func TestChartTakesReleasedValues(t *testing.T) {
	env := append(helmEnv(t), "OLD="+launch.Source(t, launch.LastRelease())+"/deploy/helm", "OPTIONS="+allOptions)
	manual.Run(t, manual.Root(t), env, `
		immutable() {
			helm template conclave "$1" -f $OLD/values.yaml -f <(echo "$2") --show-only templates/statefulset.yaml |
				awk '/^  [a-z]/ { keep = $1 ~ /^(selector|serviceName|podManagementPolicy|volumeClaimTemplates):/ } keep'
		}
		for values in 'auth: {required: true}' "$OPTIONS"; do
			immutable $OLD "$values" >~/old
			grep volumeClaimTemplates ~/old
			immutable deploy/helm "$values" | diff ~/old -
		done
		# As with --reuse-values, which omits new defaults.
		cp -rL deploy/helm ~/reused; cp $OLD/values.yaml ~/reused
		helm template conclave ~/reused -f <(echo "$OPTIONS") |
			diff - <(helm template conclave deploy/helm -f <(echo "$OPTIONS"))`)
}

// Promises U1, U2: an installation of the last release's chart upgrades with its values, rolls back, and can then require authentication.
func TestChartOfTheReleaseUpgrades(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, "conclave", releasedImage)
	released := strings.NewReplacer("deploy/helm", launch.Source(t, launch.LastRelease())+"/deploy/helm", ",image.tag=$VERSION", "")
	s.step(released.Replace(s.openInstallation()))
	s.step(s.blocks("Installations without auth.required", 1)[0])
	s.wantVersion(launch.LastVersion)

	s.step("helm upgrade conclave deploy/helm --reset-then-reuse-values")
	s.healthy(3, "hello")
	s.wantVersion(version.Version)
	s.step(s.cli(0, "upgrade status"), "upgrade: not finalized")

	s.step("helm rollback conclave")
	s.healthy(3, "hello")
	s.wantVersion(launch.LastVersion)

	s.step("change --set auth.required=false; kubectl rollout status statefulset conclave")
	s.eventually(s.cli(0, "upgrade finalize"))
	s.step("change --set auth.required=true; kubectl rollout status statefulset conclave; configured")
	s.healthy(3, "hello")
	s.step(s.blocks("Copy backups off-site", 2)[1])
}
