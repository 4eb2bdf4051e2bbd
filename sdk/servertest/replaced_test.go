package servertest

import (
	"context"
	"errors"
	"iter"
	"testing"
	"time"

	"github.com/conclavehq/conclave/conclavetest"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// pull returns a function that reads the next item of a stream.
func pull[T any](t *testing.T, stream iter.Seq2[T, error]) func() (T, error) {
	next, stop := iter.Pull2(stream)
	t.Cleanup(stop)
	return func() (T, error) {
		item, err, _ := next()
		return item, err
	}
}

// Promise D4: both clusters have the same ID, and the same revisions with different contents.
func TestStreamsInARecreatedCluster(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	connect := func(url string, opts ...conclave.Option) *conclave.Client {
		c, err := conclave.Dial(ctx, []string{url}, opts...)
		must(c, err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	create := func(value string, keys ...string) string {
		url := conclavetest.Start(t).Endpoints()[0]
		c := connect(url)
		s, err := c.NewSession(ctx, conclave.WithTTL(time.Minute))
		must(s, err)
		must(s.Election("e").Campaign(ctx, value))
		for _, key := range keys {
			must(c.Put(ctx, key, value))
		}
		return url
	}
	between, recreated := testkit.StartProxy(t, create("old", "k/1", "k/2")), create("new", "k/1")
	c, plain := connect(between.URL()), connect(between.URL(), conclave.WithoutPipeline())
	observe, follow := pull(t, c.Election("e").Observe(ctx)), pull(t, c.Follow(ctx, "k/"))
	follows := func(want string) {
		t.Helper()
		got := ""
		for event, err := follow(); event.Type != conclave.EventProgress; event, err = follow() {
			must(event, err)
			got += event.Type.String() + " " + event.KV.Key + "=" + string(event.KV.Value) + ";"
		}
		if got != want {
			t.Errorf("Follow yielded %q, want %q", got, want)
		}
	}
	follows("put k/1=old;put k/2=old;")
	must(observe())
	var watches []func() (conclave.Event, error)
	for _, c := range []*conclave.Client{c, plain} {
		watch := pull(t, c.Watch(ctx, "k/1", conclave.FromRevision(1)))
		must(watch())
		watches = append(watches, watch)
	}

	between.Route(recreated)
	between.Disconnect()
	for _, watch := range watches {
		if event, err := watch(); !errors.Is(err, conclave.ErrClusterReplaced) {
			t.Errorf("the watch yielded %v, %v", event, err)
		}
	}
	follows("put k/1=new;delete k/2=;")
	if leader, err := observe(); err != nil || string(leader.Value) != "new" {
		t.Errorf("the observer yielded %+v, %v", leader, err)
	}
}
