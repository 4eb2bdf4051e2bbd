package conformance

import (
	"context"
	"flag"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "24") // a default: the cases mostly wait, and starts sets their pace
	os.Exit(m.Run())
}

// cases has all cases by name, with the cells of the matrix.
var cases = func() map[string]func(*rig) {
	all := make(map[string]func(*rig))
	for _, group := range []map[string]func(*rig){callCases, sessionCases, lockCases, holdCases, queueCases, limitCases, streamCases, registryCases, balancerCases, userCases, codeCases, exitCases, wrapperCases,
		attachCases, breakCases, takeoverCases, identityCases, followCases, runtimeCases, enclosedCases, sharingCases, aheadCases, viewCases, bodyCases, observerCases, grantCases, partitionCases,
		timeLimitCases, abandonCases, requestCases} {
		maps.Copy(all, group)
	}
	for _, grant := range grantKinds {
		all["BreakWithoutAStream/"+grant.name] = grant.breakWithoutAStream
	}
	for name, cell := range cells {
		all[name] = cell.play
	}
	return all
}()

// crowdedCases start hundreds of waits, which fills a core.
var crowdedCases = []string{"Shared/Fallback", "Shared/FallbackLeavesDescriptors", "Shared/FewConnections"}

// twoSilentConnections runs only in TestOpen, because its last retry has no time for a handshake and a login on a busy machine.
const twoSilentConnections = "Shared/TwoSilentConnections"

// TestProduction runs each rule in each client.
func TestProduction(t *testing.T) {
	t.Parallel()
	c, _ := productionCluster(t)
	runCases(t, c, append(clients, wrapper), func(of *client) []string {
		return append(pairwiseCells(of), slices.DeleteFunc(slices.Sorted(maps.Keys(cases)), func(name string) bool {
			_, isCell := cells[name]
			return isCell || name == twoSilentConnections
		})...)
	})
}

// TestOpen runs one case for each kind of connection and its failure, without TLS and without the logins that replace connections.
func TestOpen(t *testing.T) {
	t.Parallel()
	runCases(t, openCluster(t), append(clients, wrapper), func(*client) []string {
		return []string{
			"AckClaimsTheNextJob", "BreakIsPushed", "CutOff", "Discovery", "LostResponse", "NextNode", "Presence/Killed/lock",
			"Presence/OneCut", "Shared/CutConnection", "Shared/Fallback", "Shared/SilentConnection", twoSilentConnections, "WatchResumes",
		}
	})
}

// TestGoWithoutPipelines runs the cases over separate requests, as behind a proxy that has no upgrades.
func TestGoWithoutPipelines(t *testing.T) {
	testtier.Full(t)
	c, _ := productionCluster(t)
	plain := &client{name: "go", dir: clients[0].dir, exempt: notForGo, withoutPipelines: true}
	runCases(t, c, []*client{plain}, func(*client) []string {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(cases)), func(name string) bool { return covers("Block/", name) || covers("Shared/", name) })
	})
}

// runCases runs the cases that a function names for each client, all in parallel.
func runCases(t *testing.T, c *cluster, clients []*client, names func(of *client) []string) {
	for _, client := range clients {
		t.Run(client.name, func(t *testing.T) {
			t.Parallel()
			p := &player{cluster: c, client: client, start: client.driver(t)}
			if client.reusable {
				p.spares = newSpares(t)
			}
			for _, name := range names(client) {
				t.Run(name, func(t *testing.T) {
					if why := client.whyNot(name); why != "" {
						t.Skip("does not apply: ", why)
					}
					p.run(t, name, cases[name])
				})
			}
		})
	}
}

// player runs cases with one client.
type player struct {
	cluster *cluster
	client  *client
	start   command
	// spares is nil if each case starts its own driver.
	spares *spares
}

func (p *player) run(t *testing.T, name string, steps func(*rig)) {
	t.Parallel()
	if failure, report := p.play(t, name, steps); failure != "" {
		t.Errorf("%s\n%s", failure, report)
	}
}

var (
	// starts has a token for each case whose driver has not yet made a call. Starting costs most of a case's CPU
	// time, so this limit adapts the number of concurrent cases to the machine.
	starts = make(chan struct{}, 2)
	// crowded is held by one of crowdedCases, which also keeps its token.
	crowded sync.Mutex
)

// play runs a case, and returns why it has failed, or "".
func (p *player) play(t *testing.T, name string, steps func(*rig)) (failure, report string) {
	isCrowded := slices.Contains(crowdedCases, name)
	if isCrowded {
		crowded.Lock()
		defer crowded.Unlock()
	}
	starts <- struct{}{}
	started := sync.OnceFunc(func() { <-starts })
	defer started()
	testtier.Timed(t)
	namespace := newNamespace(t, p.cluster)
	t.Cleanup(func() { // the nodes would check it for history to compact, every few seconds
		_ = p.cluster.admin.DeleteNamespace(context.Background(), namespace) // the case may have deleted it
	})
	r := p.newRig(t, namespace)
	switch {
	case name == sdkCase:
		started()
	case !isCrowded:
		go func() {
			testkit.Poll(time.Hour, func() bool { return t.Context().Err() != nil || len(r.Calls("")) > 0 })
			started()
		}()
	}
	return r.play(steps), r.report()
}
