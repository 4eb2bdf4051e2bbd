package config

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// gate is one of etcd's feature gates.
type gate struct {
	name string
	// flag is the flag that it was before there were gates.
	flag string
	// on is whether etcd has it on by default.
	on bool
	// why says why changing it has no effect, "" if it has one or nobody notices.
	why string
}

const keptLeases = "leases always keep their remaining time"

var gates = []gate{
	{"InitialCorruptCheck", "initial-corrupt-check", false, ""},
	{"CompactHashCheck", "compact-hash-check-enabled", false, ""},
	{"LeaseCheckpoint", "enable-lease-checkpoint", false, keptLeases},
	{"LeaseCheckpointPersist", "enable-lease-checkpoint-persist", false, keptLeases},
	{"StopGRPCServiceOnDefrag", "stop-grpc-service-on-defrag", false, "defragmentation is not needed"},
	{"TxnModeWriteWithSharedBuffer", "txn-mode-write-with-shared-buffer", true, ""},
	{"FastLeaseKeepAlive", "", true, ""},
	{"PriorityRequest", "", false, "requests have no priorities"},
	{"SetMemberLocalAddr", "", false, "the operating system chooses the local address"},
	{"AllAlpha", "", false, ""},
	{"AllBeta", "", false, ""},
}

// readGates replaces --feature-gates by the settings of the gates that have an effect.
func (g *given) readGates() error {
	list := URLs(g.take("feature-gates"))
	for _, gate := range gates {
		if value := g.take(gate.flag); value != "" {
			list = append(list, gate.name+"="+value)
		}
	}
	for _, entry := range list {
		name, value, _ := strings.Cut(entry, "=")
		gate := gateOf(name)
		if gate == nil {
			return fmt.Errorf("--feature-gates: unknown feature gate %q", name)
		}
		on, err := strconv.ParseBool(strings.TrimSpace(value))
		switch {
		case err != nil:
			return fmt.Errorf("--feature-gates: %s must be true or false, not %q", name, value)
		case name == "AllAlpha" && on:
			g.values["initial-corrupt-check"], g.values["compact-hash-check-enabled"] = true, true
		case name == "InitialCorruptCheck" || name == "CompactHashCheck":
			g.values[gate.flag] = on
		case on != gate.on && gate.why != "":
			g.note("--feature-gates %s has no effect: %s", entry, gate.why)
		}
	}
	return nil
}

func gateOf(name string) *gate {
	for i := range gates {
		if gates[i].name == name {
			return &gates[i]
		}
	}
	return nil
}

// ScrubInterval returns the interval between scrubs, or 0 if they are disabled.
func (s *Server) ScrubInterval() time.Duration {
	if s.CompactHashCheck && (s.CorruptCheckTime == 0 || s.CompactHashCheckTime < s.CorruptCheckTime) {
		return s.CompactHashCheckTime
	}
	return s.CorruptCheckTime
}
