package servertest

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/conclavehq/conclave/conclavetest"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

func TestViewKeepsOldStatesAndSkipsAhead(t *testing.T) {
	c, ctx := conclavetest.Start(t).Client(t), t.Context()
	for part := range slices.Chunk(make([]conclave.Op, 3000), 100) {
		for i := range part {
			part[i] = conclave.OpPut(fmt.Sprintf("k/%p", &part[i]), "")
		}
		_, err := c.Txn().Then(part...).Commit(ctx)
		testkit.Must(t, err)
	}
	view, err := c.View(ctx, "k/")
	testkit.Must(t, err)
	defer view.Close()

	var states []conclave.State
	var last conclave.Revision
	for state := range view.Values(ctx) {
		if states = append(states, state); state.Revision == last {
			break
		}
		for i := 0; len(states) == 1 && i < 5; i++ {
			last, err = c.Put(ctx, "k/count", fmt.Sprint(i))
			testkit.Must(t, err)
		}
		if !testkit.Poll(time.Minute, func() bool { return view.State().Revision == last }) {
			t.Fatal("the view does not follow")
		}
	}
	if _, found := states[0].Get("k/count"); found || states[0].Len() != 3000 || len(states) != 2 || view.Value().Len() != 3001 {
		t.Errorf("the first of %d states has %d keys, and the last %d", len(states), states[0].Len(), view.Value().Len())
	}
	if view.Close(); view.Current() {
		t.Error("a closed view is current")
	}
}

func TestBusyParserGetsOnlyTheNewestState(t *testing.T) {
	c, ctx := conclavetest.Start(t).Client(t), t.Context()
	sizes, free := make(chan int, 100), make(chan struct{})
	view, err := conclave.ParsedView(ctx, c, "k/", func(s conclave.State) (int, error) {
		if sizes <- s.Len(); s.Len() > 0 {
			<-free
		}
		return s.Len(), nil
	})
	testkit.Must(t, err)
	defer view.Close()
	for i := range 50 {
		_, err := c.Put(ctx, fmt.Sprint("k/", i), "")
		testkit.Must(t, err)
	}
	close(free)
	for size := range view.Values(ctx) {
		if size == 50 {
			break
		}
	}
	if len(sizes) > 25 || !view.Current() {
		t.Errorf("the parser got %d states; current: %v", len(sizes), view.Current())
	}
}

func TestWatchOfAFolderNeedsAPrefix(t *testing.T) {
	for _, err := range conclavetest.Start(t).Client(t).Watch(t.Context(), "config/") {
		if !errors.Is(err, conclave.ErrInvalid) {
			t.Errorf("got %v", err)
		}
	}
}

func TestFailedGuardIsALoss(t *testing.T) {
	_, err := conclavetest.Start(t).Client(t).Txn().If(conclave.HoldRef{Name: "m", Token: 1}.Guard()).Commit(t.Context())
	if !errors.Is(err, conclave.ErrGuardFailed) || !errors.Is(err, conclave.ErrLost) {
		t.Errorf("got %v", err)
	}
}
