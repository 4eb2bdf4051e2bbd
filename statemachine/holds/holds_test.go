package holds

import (
	"fmt"
	"strings"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

func ended(name string, token int64, contended bool) *queryv1.Event {
	return &queryv1.Event{NamespaceId: 1, Body: &queryv1.Event_HoldEnded{HoldEnded: &queryv1.EndedHold{
		Name: name, Token: token, Contended: contended, Card: &logv1.Card{Identity: strings.Repeat("é", 128)},
	}}}
}

func TestKeepsTheLatestHoldsWithTheirCause(t *testing.T) {
	var h History
	for token := range int64(20) {
		h.Record([]*queryv1.Event{ended("a", token, false)})
	}
	lost := &queryv1.LostEvent{Kind: queryv1.LostEvent_KIND_MUTEX, Name: "a", Token: 20, Cause: "broken", User: "ada"}
	h.Record([]*queryv1.Event{{Body: &queryv1.Event_Lost{Lost: lost}}, ended("a", 20, false), ended("a", 21, false)})
	holds := h.List(1, "a")
	if len(holds) != perMutex || holds[0].Token != 21 || holds[0].Cause != "" || holds[1].Cause != "broken" || holds[1].User != "ada" || holds[7].Token != 14 {
		t.Errorf("holds: %v", holds)
	}
	if want := strings.Repeat("é", 64) + "…"; holds[0].Card.Identity != want {
		t.Errorf("identity %q", holds[0].Card.Identity)
	}
	if other := h.List(2, "a"); other != nil {
		t.Errorf("another namespace has %v", other)
	}
}

func TestUncontendedMutexesEvictOnlyEachOther(t *testing.T) {
	var h History
	h.Record([]*queryv1.Event{ended("contended", 1, true), ended("read", 1, false), ended("other", 1, false)})
	h.List(1, "read")
	for i := range 100 * perGeneration {
		h.Record([]*queryv1.Event{ended(fmt.Sprint(i), 1, false)})
	}
	if len(h.List(1, "contended")) != 1 || len(h.List(1, "read")) != 1 || h.List(1, "other") != nil {
		t.Error("the wrong mutexes were evicted")
	}
	if kept := len(h.others.young) + len(h.others.old); kept > 2*perGeneration {
		t.Errorf("%d mutexes are kept", kept)
	}
}
