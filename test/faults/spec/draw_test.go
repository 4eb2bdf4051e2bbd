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
		"fsync":               {Sim: &Sim{Fsync: time.Minute}},
	} {
		if _, err := s.Complete(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
