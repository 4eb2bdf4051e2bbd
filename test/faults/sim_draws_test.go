package main

import (
	"reflect"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/planted"
	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/faults/spec"
)

func TestMutantsGetOnlyPassedDrawsWithinTheBudget(t *testing.T) {
	h := &hunt{budget: 10, duration: drawnDuration, costs: map[uint64]time.Duration{1: 3, 2: 3, 3: 4, 4: 1}}
	h.done.Failed = []report.Failure{{Seed: 2}}
	want := []draw{{spec.Draw(3, drawnDuration), 10}, {spec.Draw(1, drawnDuration), 3}}
	plant := planted.Plant{Fault: want[0].Fault, Workloads: want[0].Workloads[0]}
	if got := likeliestFirst(h.passedDraws(), plant); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
