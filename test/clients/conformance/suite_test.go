package conformance

import (
	"cmp"
	"encoding/json"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "10") // a default: the cases mostly wait
	os.Exit(m.Run())
}

// cases has all cases by name.
var cases = func() map[string]func(*rig) {
	all := make(map[string]func(*rig))
	for _, group := range []map[string]func(*rig){callCases, sessionCases, lockCases, holdCases, queueCases, limitCases, streamCases, registryCases, userCases, codeCases, exitCases, wrapperCases,
		attachCases, breakCases, takeoverCases, identityCases, followCases, runtimeCases, enclosedCases, sharingCases, aheadCases, viewCases, bodyCases, observerCases} {
		maps.Copy(all, group)
	}
	return all
}()

// optionalCases need a feature that only some clients have.
var optionalCases = slices.Concat([]string{"Ahead/LargeBodyStopsClaims", "Fork", "ForkWithoutHooks", "GreenThreads", "Presence/Fork", "Presence/ForkedChildOutlives", "Presence/Killed/partitions", "UnknownDowngrade"}, ownSessions, loopCases)

// securedCases need TLS or users.
var securedCases = slices.AppendSeq([]string{"OneLogin", "ReplacedCertificates", "Presence/ExpiringToken", "Shared/FallbackWithSlowHandshakes"}, maps.Keys(identityCases))

func TestOpen(t *testing.T) {
	testtier.Full(t)
	runCases(t, openCluster(t), func(_ *client, name string) bool { return !slices.Contains(securedCases, name) })
}

func TestProduction(t *testing.T) {
	c, _ := productionCluster(t)
	runCases(t, c, func(of *client, name string) bool { return !of.isSlow(name) })
}

// TestSlowInProduction runs the cases that TestProduction has no time for.
func TestSlowInProduction(t *testing.T) {
	testtier.Full(t)
	c, _ := productionCluster(t)
	runCases(t, c, func(of *client, name string) bool { return of.isSlow(name) && !slices.Contains(manyWaits, name) })
}

// TestManyWaits runs one case at a time, because each fills a core with TLS handshakes.
func TestManyWaits(t *testing.T) {
	testtier.Full(t)
	c, _ := productionCluster(t)
	for _, client := range clients {
		if !client.shares {
			continue
		}
		for _, name := range manyWaits {
			t.Run(client.name+"/"+name, func(t *testing.T) { playCase(t, c, client, client.driver(t), cases[name]) })
		}
	}
}

func runCases(t *testing.T, c *cluster, selected func(of *client, name string) bool) {
	for _, client := range append(clients, wrapper) {
		t.Run(client.name, func(t *testing.T) {
			t.Parallel()
			start := client.driver(t)
			for _, name := range slices.Sorted(maps.Keys(cases)) {
				if client != wrapper && (wrapperCases[name] != nil || slices.Contains(optionalCases, name) && !slices.Contains(client.extra, name)) ||
					isSharing(name) && !client.shares || client.lacks(name) || !selected(client, name) {
					continue
				}
				t.Run(name, func(t *testing.T) {
					if why := cmp.Or(notForWrapper[name], whyNoPresence(name), whyNotEnclosed(name)); client == wrapper && why != "" {
						t.Skip("does not apply: ", why)
					}
					runCase(t, c, client, start, cases[name])
				})
			}
		})
	}
}

func runCase(t *testing.T, c *cluster, of *client, start command, steps func(*rig)) {
	t.Parallel()
	playCase(t, c, of, start, steps)
}

func playCase(t *testing.T, c *cluster, of *client, start command, steps func(*rig)) {
	r := newRig(t, c, newNamespace(t, c), of, start)
	if failure := r.play(steps); failure != "" {
		t.Errorf("%s\n%s", failure, r.report())
	}
}

// caseNamed returns a case or a cell of the matrix, or nil.
func caseNamed(name string, of *client) func(*rig) {
	for _, cell := range cellsOf(of) {
		if name == "Block/"+cell.String() {
			return cell.play
		}
	}
	return cases[name]
}

func TestMutants(t *testing.T) {
	testtier.Full(t)
	c, _ := productionCluster(t)
	for _, client := range append(clients, interruptingJava, wrapper) {
		t.Run(client.name, func(t *testing.T) {
			var mutants []mutant
			list, err := os.ReadFile(filepath.Join("mutants", client.name+".json"))
			testkit.Must(t, err)
			testkit.Must(t, json.Unmarshal(list, &mutants))
			for _, m := range mutants {
				t.Run(m.Rule, func(t *testing.T) {
					steps := caseNamed(m.Case, client)
					if steps == nil {
						t.Fatalf("there is no case %q", m.Case)
					}
					start := client.mutated(t, m) // before any case runs, which a compiler would slow down
					t.Parallel()
					r := newRig(t, c, newNamespace(t, c), client, start)
					if failure := r.play(func(r *rig) { r.do("put", fields{"key": "alive", "value": ""}) }); failure != "" {
						t.Fatalf("the mutant does not work at all: %s\n%s", failure, r.report())
					}
					r = newRig(t, c, newNamespace(t, c), client, start)
					if failure := r.play(steps); failure == "" {
						t.Errorf("the mutant passes %s\n%s", m.Case, r.report())
					} else {
						t.Log(failure)
					}
				})
			}
		})
	}
}
