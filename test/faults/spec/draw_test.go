package spec

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/fault"
	"github.com/conclavehq/conclave/test/faults/history"
)

func TestDrawCoversAllFaultsAndWorkloads(t *testing.T) {
	drawn := make(map[string]bool)
	for seed := uint64(1); seed <= 200; seed++ {
		s := Draw(seed, time.Minute)
		if err := s.Check(); err != nil || !reflect.DeepEqual(s, Draw(seed, time.Minute)) {
			t.Fatalf("%+v: %v", s, err)
		}
		for _, name := range append(strings.Split(s.Fault, ","), s.Workloads...) {
			drawn[name] = true
		}
	}
	if want := len(fault.Available(true)) + len(history.Workloads); len(drawn) != want {
		t.Errorf("drew %v, want %d names", drawn, want)
	}
}

func TestInvalidSimulations(t *testing.T) {
	for want, s := range map[string]Spec{
		"cannot be simulated": {Fault: "F23", Sim: &Sim{}},
		"needs --sim":         {Fault: "F33"},
		"use more seeds":      {Duration: time.Hour, Sim: &Sim{}},
		"the drift":           {Sim: &Sim{Drift: -1}},
		"idle must be":        {Sim: &Sim{Idle: time.Second}},
		"after_idle":          {Workloads: []string{"queues"}, Sim: &Sim{Idle: time.Hour, AfterIdle: []string{"queues"}}},
		"fsync":               {Sim: &Sim{Fsync: time.Minute}},
	} {
		if _, err := s.Complete(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestDrawsVaryTheLoad(t *testing.T) {
	focused, idle := 0, 0
	for seed := uint64(1); seed <= 3000; seed++ {
		s := Draw(seed, time.Minute)
		if err := s.Check(); err != nil {
			t.Fatalf("%+v: %v", s, err)
		}
		if len(s.Workloads) == 1 && s.Rate >= 0.2 {
			focused++
		}
		if s.Sim.Idle > time.Hour {
			idle++
		}
	}
	if focused < 600 || idle < 50 {
		t.Errorf("%d draws have one workload at a high rate, and %d are idle for over an hour", focused, idle)
	}
}
