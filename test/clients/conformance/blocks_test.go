package conformance

import (
	"context"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// The matrix checks the protocol's rules about application code. README.md describes its axes.

const (
	// blockTTL leaves a block 0.27 s to stop, and as much again until a successor can start.
	blockTTL = 6 * time.Second
	// cleanup is how long code runs on after a signal that leaves it the grant.
	cleanup = 700 * time.Millisecond
	// grace is that of a worker.
	grace = 500 * time.Millisecond
)

var (
	forms   = []string{"plain", "wrapped", "lazy", "elsewhere", "swallowing", "never"}
	endings = []string{"return", "exception", "denied", "break", "partition", "limit", "close", "signal"}
)

// cell is one case of the matrix.
type cell struct {
	grant        *grantKind
	form, ending string
}

func (c cell) String() string { return c.grant.name + "/" + c.form + "/" + c.ending }

func (c cell) endsWith(endings ...string) bool { return slices.Contains(endings, c.ending) }

// cells has the matrix, by the names of its cases.
var cells = func() map[string]cell {
	all := make(map[string]cell)
	for _, grant := range grantKinds {
		for _, form := range forms {
			for _, ending := range endings {
				c := cell{grant, form, ending}
				if (ending != "limit" || grant == jobGrant) && (form != "never" || !c.endsWith("return", "exception", "denied")) {
					all["Block/"+c.String()] = c
				}
			}
		}
	}
	return all
}()

// pairwiseCells returns the names of a few cells in which each pair of a grant, a form and an ending occurs that the
// client can have. Its name decides among equally useful cells, so that the clients cover different triples.
func pairwiseCells(of *client) (chosen []string) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(cells)), func(name string) bool { return of.whyNot(name) != "" })
	random := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(of.name))), 0))
	random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	covered := make(map[[3]string]bool)
	for wanted := 3; wanted > 0; wanted-- {
		for _, name := range names {
			c := cells[name]
			pairs := [][3]string{{c.grant.name, c.form, ""}, {c.grant.name, "", c.ending}, {"", c.form, c.ending}}
			if pairs = slices.DeleteFunc(pairs, func(pair [3]string) bool { return covered[pair] }); len(pairs) >= wanted {
				chosen = append(chosen, name)
				for _, pair := range pairs {
					covered[pair] = true
				}
			}
		}
	}
	return chosen
}

// Promises T5 and R10: TestProduction has each client's pairwise cells. This test adds those that its mutants must
// fail, and runs each remaining cell in one client.
func TestRestOfTheMatrix(t *testing.T) {
	testtier.Full(t)
	all, rest, left := append(clients, wrapper), make(map[*client][]string), maps.Clone(cells)
	for _, client := range all {
		pairwise := pairwiseCells(client)
		for _, m := range client.mutants(t) {
			if _, isCell := cells[m.Case]; isCell && !slices.Contains(pairwise, m.Case) && !slices.Contains(rest[client], m.Case) {
				rest[client] = append(rest[client], m.Case)
			}
		}
		for _, name := range slices.Concat(pairwise, rest[client]) {
			delete(left, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(left)) {
		able := slices.DeleteFunc(slices.Clone(all), func(c *client) bool { return c.whyNot(name) != "" })
		if len(able) > 0 {
			idlest := slices.MinFunc(able, func(a, b *client) int { return len(rest[a]) - len(rest[b]) })
			rest[idlest] = append(rest[idlest], name)
		}
	}
	c, _ := productionCluster(t)
	runCases(t, c, all, func(of *client) []string { return rest[of] })
}

// TestVariants runs the pairwise cells with further settings and runtimes. The Python clients use the interpreter in
// CONCLAVE_TEST_NEWEST_PYTHON.
func TestVariants(t *testing.T) {
	testtier.Full(t)
	variants, newest := javaVariants(t), os.Getenv("CONCLAVE_TEST_NEWEST_PYTHON")
	if newest == "" && os.Getenv("CI") != "" {
		t.Fatal("CONCLAVE_TEST_NEWEST_PYTHON is not set; run make test/clients/conformance")
	}
	for _, c := range clients {
		if newest != "" && len(c.run) > 0 && c.run[0] == "python3" {
			variants = append(variants, &client{name: "newest-" + c.name, dir: c.dir, run: append([]string{newest}, c.run[1:]...), unreachable: c.unreachable})
		}
	}
	c, _ := productionCluster(t)
	runCases(t, c, variants, pairwiseCells)
}

// scene is a cell while it runs.
type scene struct {
	*operation
	cell
	// succeeded is closed when the grant has passed on. The event "successor" precedes that.
	succeeded chan struct{}
	successor successor
}

// begin starts the block of a cell.
func (c cell) begin(r *rig, with fields) *scene {
	c.grant.prepare(r, c.ending)
	request := fields{"grant": c.grant.name, "name": resource, "form": c.form, "ttl_ms": blockTTL, "grace_ms": grace, "concurrency": 1, "linger_ms": 0}
	if c.endsWith("close", "signal") {
		request["linger_ms"] = cleanup
	}
	for name, value := range with {
		request[name] = value
	}
	return &scene{operation: r.start("block", request), cell: c, succeeded: make(chan struct{})}
}

func (s *scene) happened(event string) bool { return s.driver.position(event, "") >= 0 }

// entered waits until the code runs, or the library has rejected it.
func (s *scene) entered() bool {
	var rejection message
	s.until("the block to begin", func() bool {
		if s.happened("enter") {
			return true
		}
		rejection, _ = s.driver.take(s.id, "")
		return rejection.ID != 0
	})
	if rejection.ID != 0 {
		s.require(rejection.Error != "", "the call has succeeded without running its code")
		s.require(s.form == "lazy" || s.form == "elsewhere" && s.client.unreachable, "the code was rejected: %s", rejection.Message)
	}
	return rejection.ID == 0
}

// compete waits for the grant in the background. It calls granted as soon as that has passed on.
func (s *scene) compete(granted func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	session, ended := s.rival(), make(chan struct{})
	s.t.Cleanup(func() {
		cancel()
		<-ended
	})
	go func() {
		defer close(ended)
		s.successor = s.grant.succeed(ctx, s.rig, session)
		granted()
		close(s.succeeded)
	}()
}

func (s *scene) markSuccessor() {
	_ = s.driver.mark("successor") // if the driver has exited, the case misses the event
}

// passedOn waits until the successor's event has arrived, and with it all earlier ones.
func (s *scene) passedOn() {
	s.await("the grant to pass on", s.succeeded)
	s.require(s.successor.err == nil, "the successor has failed: %v", s.successor.err)
	s.until("the successor's event", func() bool { return s.happened("successor") })
}

// first reports whether an event has preceded the successor.
func (s *scene) first(event, text string) bool {
	at := s.driver.position(event, text)
	return at >= 0 && at < s.driver.position("successor", "")
}

// within reports whether an event arrives within a time.
func (s *scene) within(d time.Duration, event string) bool {
	for end := time.Now().Add(d); !s.happened(event) && time.Now().Before(end); {
		s.elapse(20 * time.Millisecond)
	}
	return s.happened(event)
}

// gaveUp returns the first call with which the client has given up a grant or a session, or "".
func (s *scene) gaveUp() string {
	for _, method := range append([]string{"RevokeLease"}, s.grant.releases...) {
		if len(s.Calls(method)) > 0 {
			return method
		}
	}
	return ""
}

// deaf reports whether the code may get no signal.
func (s *scene) deaf() bool {
	return s.client.unreachable && !s.happened("signaled") && slices.Contains([]string{"wrapped", "lazy", "elsewhere"}, s.form)
}

func (c cell) play(r *rig) {
	s := c.begin(r, nil)
	if !s.entered() {
		s.compete(s.markSuccessor)
		s.passedOn()
		r.require(!s.happened("enter"), "the code ran after its rejection")
		r.require(c.grant != jobGrant || s.successor.attempt == 1, "a job that did not run has used an attempt, or is done")
		return
	}
	s.compete(s.markSuccessor)
	r.until("the successor to wait", func() bool { return s.happened("successor") || c.grant.awaited(r) })
	r.streaming("WatchLease")
	r.require(s.gaveUp() == "", "%s was sent while the code was running", s.gaveUp())
	switch c.ending {
	case "return", "exception", "denied":
		s.endByItself()
	case "break", "limit":
		s.endAtTheServer()
	case "partition":
		r.Freeze()
		s.expires()
		s.reportsLoss()
	case "close":
		s.close()
	case "signal":
		s.stop()
	}
}

func (s *scene) endByItself() {
	failure := ""
	switch s.ending {
	case "exception":
		failure = "declined"
	case "denied":
		for _, method := range s.grant.releases {
			s.Handle(method, func(c *proxy.Call) { deny(c, conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED) })
		}
	}
	s.do("finish", fields{"of": s.operation, "value": failure})
	s.passedOn()
	s.require(s.first("exit", ""), "the successor started before the code had ended")
	s.require(s.ending != "return" || !s.happened("logged"), "the client has logged an error")
	switch {
	case s.grant == jobGrant:
		want := 2
		if s.ending == "return" {
			want = done
		}
		s.require(s.successor.attempt == want, "the job's next attempt is %d, want %d", s.successor.attempt, want)
	case failure != "":
		s.fails("APPLICATION")
	case s.grant == barrierGrant && s.ending == "denied":
		s.fails() // its caller must not assume that the others have left
	default:
		s.ok() // also if the release has failed
	}
}

// endAtTheServer ends the grant without waiting for the holder (promise R7).
func (s *scene) endAtTheServer() {
	if s.ending == "break" {
		s.grant.interrupt(s.rig)
	}
	s.passedOn()
	reported := func() bool { return s.driver.position("logged", resource) >= 0 }
	if s.form == "never" {
		s.until("the signal, and an error in the log", func() bool {
			killedInTime := s.client == wrapper && s.first("exit", "") // the successor of a break has waited for that
			return s.happened("signaled") && (reported() || killedInTime)
		})
		return
	}
	s.until("the code to end", func() bool { return s.happened("exit") || s.deaf() && reported() })
	s.reportsLoss()
	if s.grant == termGrant && s.happened("exit") {
		s.event("enter")
		s.must(s.successor.release(s.brief()))
		s.event("enter") // it campaigns again
	}
}

// expires requires that the code has ended, or was reported, before the successor starts.
func (s *scene) expires() {
	s.passedOn()
	if s.form != "never" && !s.deaf() {
		s.require(s.first("signaled", "") && s.first("exit", ""), "the successor started before the code had ended")
		return
	}
	s.require(s.deaf() || s.first("signaled", ""), "the successor started before the signal")
	s.require(s.first("exit", "") || s.client != wrapper && s.first("logged", resource), "the successor started beside the code, and no error names the grant")
}

// reportsLoss requires that the error of a lock's block says how far its code ran.
func (s *scene) reportsLoss() {
	if s.grant != lockGrant && s.grant != locksGrant || s.form == "never" {
		return
	}
	completed := s.form == "swallowing"
	if s.deaf() {
		if s.happened("exit") {
			return // a canceled wait may have ended it
		}
		s.do("finish", fields{"of": s.operation})
		completed = true
	}
	m := s.response()
	s.require(m.Error != "" && m.Ran, "the call does not report a loss in code that ran: %+v", m)
	s.require(m.Completed == completed, "the code returned normally: %t, but the error is %+v", completed, m)
}

func (s *scene) close() {
	closing := s.start("close", fields{"of": s.operation})
	s.expires()
	s.require(s.happened("exit") || s.gaveUp() == "", "%s was sent while the code was running", s.gaveUp())
	closing.response() // a returned job passes on before its session is revoked
	s.require(!s.first("exit", "") || len(s.Calls("RevokeLease")) > 0, "the session was left to expire, although its code had ended")
}

// stop sends SIGTERM. That ends no grant, so a lock or a term may be kept for as long as its code runs.
func (s *scene) stop() {
	s.must(s.driver.cmd.Process.Signal(syscall.SIGTERM))
	if s.form != "never" {
		if !s.within(3*time.Second, "exit") {
			s.require(s.grant != jobGrant, "the handler was not stopped after its grace period")
			s.do("finish", fields{"of": s.operation})
		}
		s.passedOn()
		s.require(s.first("exit", ""), "the successor started before the code had ended")
		s.require(s.grant != jobGrant || s.successor.attempt == 1, "the unfinished job has used an attempt, or is done")
		s.response()
		return
	}
	if s.grant == jobGrant || s.within(blockTTL+2*time.Second, "successor") {
		s.expires()
	}
	s.require(s.gaveUp() == "", "%s was sent while the code was running", s.gaveUp())
	if s.grant == jobGrant {
		s.ok() // the worker has abandoned its handler
	}
}
