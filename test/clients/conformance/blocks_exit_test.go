package conformance

import (
	"slices"
	"time"
)

// exitLost is the exit code of a process that exit_on_loss has ended.
const exitLost = 4

// guarded begins a block in a driver with exit_on_loss.
func (r *rig) guarded(grant *grantKind, form string) *scene {
	r.restart("DRIVER_EXIT_ON_LOSS=1")
	s := cell{grant: grant, form: form}.begin(r, nil)
	r.require(s.entered(), "the block was rejected")
	return s
}

// exitsFirst requires that the process has exited when the successor starts.
func (s *scene) exitsFirst() {
	if s.client.isJava() {
		s.haltsFirst()
		return
	}
	var state string
	s.compete(func() { state = s.driver.state() })
	s.await("the grant to pass on", s.succeeded)
	s.must(s.successor.err)
	s.require(state == "Z", "the successor started beside the process, whose state is %s", state)
	s.exited()
}

// haltsFirst requires that the code's heartbeat has ended when the successor starts. A JVM that has halted all of
// its threads remains for about 300 ms if one is blocked in I/O.
func (s *scene) haltsFirst() {
	s.compete(s.markSuccessor)
	s.await("the grant to pass on", s.succeeded)
	s.must(s.successor.err)
	s.exited()
	s.require(s.happened("beat"), "the code has no heartbeat")
	successor := s.driver.position("successor", "") // it is missing if the process had exited
	s.driver.mu.Lock()
	late := successor >= 0 && slices.ContainsFunc(s.driver.events[successor:], func(m message) bool { return m.Event == "beat" })
	s.driver.mu.Unlock()
	s.require(!late, "the successor started beside the code")
}

// exited requires the exit of a process that has lost its grant. Code that blocks the runtime may have to be
// ended by other means, with another code.
func (s *scene) exited() {
	s.await("the process to exit", s.driver.exited)
	code := s.driver.cmd.ProcessState.ExitCode()
	s.require(code == exitLost || code != 0 && s.form == "blocking" && !s.client.isJava(), "the exit code is %d", code)
}

// survives requires that the driver still works after its time to stop.
func (s *scene) survives() {
	s.compete(s.markSuccessor)
	s.passedOn()
	s.elapse(time.Second)
	s.Reset()
	s.do("put", fields{"key": "alive", "value": ""})
}

func exitsInAPartition(grant *grantKind, form string) func(*rig) {
	return func(r *rig) {
		s := r.guarded(grant, form)
		r.Freeze()
		s.exitsFirst()
		r.require(form == "blocking" || r.driver.wrote(resource), "standard error does not name the grant")
	}
}

// exitCases are about the setting exit_on_loss (promise R11).
var exitCases = map[string]func(*rig){
	"ExitOnLoss/lock/never":    exitsInAPartition(lockGrant, "never"),
	"ExitOnLoss/term/never":    exitsInAPartition(termGrant, "never"),
	"ExitOnLoss/lock/blocking": exitsInAPartition(lockGrant, "blocking"),
	"ExitOnLoss/term/blocking": exitsInAPartition(termGrant, "blocking"),

	"ExitOnLoss/BlockedLogger": func(r *rig) {
		s := r.guarded(lockGrant, "never")
		r.do("block_log", nil)
		r.Freeze()
		s.exitsFirst()
	},

	"ExitOnLoss/Close": func(r *rig) {
		s := r.guarded(lockGrant, "never")
		r.start("close", fields{"of": s.operation})
		s.exitsFirst()
	},

	// The process outlives many renewals first.
	"ExitOnLoss/Break": func(r *rig) {
		s := r.guarded(lockGrant, "never")
		r.elapse(blockTTL + time.Second)
		r.do("put", fields{"key": "alive", "value": ""})
		r.breakHold(resource)
		s.exited()
	},

	"ExitOnLoss/SparesEndedCode": func(r *rig) {
		s := r.guarded(lockGrant, "plain")
		r.Freeze()
		s.survives()
	},

	"ExitOnLoss/SparesJobs": func(r *rig) {
		s := r.guarded(jobGrant, "never")
		r.Freeze()
		s.survives()
	},
}
