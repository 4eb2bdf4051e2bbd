package workload

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	conclave "github.com/conclavehq/conclave/sdk"
)

// goRecipes defines the operations of languages, with the Go SDK.
type goRecipes struct {
	client  *conclave.Client
	session *conclave.Session
	value   string
}

func dialRecipes(ctx context.Context, endpoints []string) (*goRecipes, error) {
	c, err := conclave.Dial(ctx, endpoints)
	if err != nil {
		return nil, err
	}
	g := &goRecipes{client: c, value: valueOf(valueSize)}
	if g.session, err = c.NewSession(ctx); err == nil {
		_, err = c.Put(ctx, "key", g.value)
	}
	if err == nil {
		err = addBacklog(ctx, c, "listed", 10)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return g, nil
}

func (g *goRecipes) run(ctx context.Context, r round) error {
	if r.recipe == "work" {
		return g.work(ctx, r)
	}
	var callers errgroup.Group
	for i := range r.callers {
		callers.Go(func() (err error) {
			for name, n := fmt.Sprint(r.name, i), 0; n < r.times && err == nil; n++ {
				err = g.operate(ctx, r.recipe, name)
			}
			return err
		})
	}
	return callers.Wait()
}

func (g *goRecipes) operate(ctx context.Context, recipe, name string) (err error) {
	switch recipe {
	case "put":
		_, err = g.client.Put(ctx, name, g.value)
	case "get":
		_, err = g.client.Get(ctx, "key")
	case "watch":
		err = g.watch(ctx, name)
	case "lock":
		err = g.session.Mutex(name).Do(ctx, func(context.Context, *conclave.Hold) error { return nil })
	case "view":
		err = g.view(ctx, name+"/")
	case "locks":
		err = g.session.All(g.session.Mutex(name), g.session.Mutex(name+"/2")).Do(ctx, func(context.Context, conclave.Holds) error { return nil })
	case "inspect":
		_, err = g.client.GetMutex(ctx, name)
	case "barrier":
		err = g.session.Barrier(name, 1).Do(ctx, func(context.Context, *conclave.Round) error { return nil })
	case "partitions":
		err = g.session.Partitions(name, 16).Do(ctx, func(context.Context, conclave.Partitions) error { return nil })
	case "jobs":
		for _, err = range g.client.Queue("listed").Peek(ctx, conclave.JobReady) {
		}
	case "counter-wait":
		var count int64
		if count, err = g.client.Counter(name).Add(ctx, 1); err == nil {
			_, err = g.session.WaitForCounter(ctx, name, count)
		}
	case "election":
		err = g.session.Election(name).Lead(ctx, "", func(context.Context, *conclave.Term) error { return nil })
	case "enqueue":
		_, err = g.client.Queue(name).Enqueue(ctx, []byte(g.value))
	case "register":
		var r *conclave.Registration
		if r, err = g.session.Register(ctx, conclave.Instance{Service: name, ID: "1", Address: "127.0.0.1:80"}); err == nil {
			err = r.Deregister(ctx)
		}
	case "counter":
		_, err = g.client.Counter(name).Add(ctx, 1)
	case "rate":
		err = g.client.Rate(name, conclave.PerSecond(1_000_000)).Take(ctx)
	default:
		err = errors.New("no such recipe")
	}
	return err
}

// watch puts a key, and opens a watch for that one change.
func (g *goRecipes) watch(ctx context.Context, key string) error {
	revision, err := g.client.Put(ctx, key, g.value)
	if err != nil {
		return err
	}
	for _, err := range g.client.Watch(ctx, key, conclave.FromRevision(revision)) {
		return err
	}
	return errors.New("the watch has ended without a change")
}

// view opens a view, and follows one change.
func (g *goRecipes) view(ctx context.Context, prefix string) error {
	view, err := g.client.View(ctx, prefix)
	if err != nil {
		return err
	}
	defer view.Close()
	revision, err := g.client.Put(ctx, prefix+"key", g.value)
	for state := range view.Values(ctx) {
		if state.Revision >= revision {
			break
		}
	}
	return err
}

// work runs a worker with a handler for each caller, until the queue is empty.
func (g *goRecipes) work(ctx context.Context, r round) error {
	working, stop := context.WithCancel(ctx)
	defer stop()
	var handled atomic.Int64
	all := int64(r.callers * r.times)
	err := g.session.Worker(r.name).Work(working, r.callers, func(context.Context, *conclave.Job) error {
		if handled.Add(1) == all {
			stop()
		}
		return nil
	})
	if handled.Load() < all {
		return errors.Join(errors.New("the worker has stopped early"), err)
	}
	return nil
}
