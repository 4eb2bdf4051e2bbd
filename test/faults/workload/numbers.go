package workload

import (
	"context"
	"errors"
	"fmt"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	numberClients = 9
	numberCalls   = 70 // per second
	numbersInUse  = 2  // of each kind
	// numberSeats is the upper bound of those that have one.
	numberSeats = 12
)

// numbers: clients add to counters that have bounds, and go as far as these allow or not at
// all; they take IDs of others, try to set those back, and wait for what they will reach.
func numbers(l *Load) finish {
	singles := l.pool.singles(history.Numbers)
	for _, c := range l.hire(history.Numbers, mix{clients: numberClients, rate: numberCalls}) {
		n := &numberClient{member: member{client: c}, singles: singles}
		l.clients.Go(func() {
			defer n.leave()
			for n.next() {
				n.turn()
			}
		})
	}
	open := l.gate()
	return func(ctx context.Context) error {
		c, err := l.patient(history.Numbers)
		if err != nil {
			return err
		}
		for i := range numbersInUse {
			for _, kind := range []string{"ids", "seats", "clamped"} {
				if err := lastly(ctx, func() error { _, err := c.seeNumber(ctx, numberName(kind, i)); return err }); err != nil {
					return err
				}
			}
		}
		return open(ctx, c)
	}
}

func numberName(kind string, i int) string { return fmt.Sprintf("numbers/%s/%d", kind, i) }

// numberClient is a client of counters.
type numberClient struct {
	member
	singles []single
}

func (n *numberClient) turn() {
	i := n.rand.IntN(numbersInUse)
	ids := numberName("ids", i)
	within := history.Number{Wanted: 1 + n.rand.Int64N(4), Bounded: true, Max: numberSeats}
	if n.chance(2) {
		within.Wanted = -within.Wanted
	}
	switch n.rand.IntN(9) {
	case 0, 1:
		n.take(ids, 1+n.rand.Int64N(20))
	case 2:
		_ = n.add(ids, history.Number{Wanted: 1 + n.rand.Int64N(5)})
	case 3:
		_ = n.add(ids, history.Number{Wanted: -1 - n.rand.Int64N(5), Bounded: true, Max: 1 << 50})
	case 4:
		n.set(ids)
	case 5:
		n.await(ids)
	case 6:
		within.Clamped = true
		n.addClamped(numberName("clamped", i), within)
	default:
		_ = n.add(numberName("seats", i), within)
	}
}

// counted adds the record of a change. A refusal tells where the counter is.
func (c *client) counted(r *history.Record, err error) {
	if e, ok := errors.AsType[*conclave.Error](err); ok {
		r.Number.Before, r.Number.After = e.Value, e.Value
	}
	c.changed(r, err)
}

// add adds by the SDK, which tries for long under one request id.
func (c *client) add(key string, n history.Number) error {
	r := c.begin(history.NumberAdded)
	r.Key, r.Number = key, &n
	var opts []conclave.AddOption
	if n.Bounded {
		opts = append(opts, conclave.NotBelow(n.Min), conclave.NotAbove(n.Max))
	}
	ctx, cancel := context.WithTimeout(c.load.life, patience)
	defer cancel()
	after, err := c.sdk.Counter(key).Add(ctx, n.Wanted, opts...)
	n.Before, n.After = after-n.Wanted, after
	c.counted(&r, err)
	return err
}

// addClamped goes as far as the bounds allow. The SDK does not tell where it began.
func (n *numberClient) addClamped(key string, add history.Number) {
	at := n.choose(n.singles)
	r := n.begin(history.NumberAdded)
	r.Key, r.Number, r.Node = key, &add, at.url
	err := n.within(func(ctx context.Context) error {
		res, err := at.counters.AddCounter(ctx, &conclavev1.AddCounterRequest{
			Namespace: n.namespace, Name: key, Delta: add.Wanted, Min: &add.Min, Max: &add.Max, Clamp: true,
		})
		add.Before, add.After = res.GetBefore(), res.GetAfter()
		return toldBy(err)
	})
	n.counted(&r, err)
}

func (c *client) take(key string, count int64) {
	r := c.begin(history.IDsTaken)
	r.Key, r.Number = key, &history.Number{Wanted: count}
	ctx, cancel := context.WithTimeout(c.load.life, patience)
	defer cancel()
	ids, err := c.sdk.Counter(key).Take(ctx, count)
	r.Number.Before, r.Number.After = ids.First-1, ids.Last
	c.counted(&r, err)
}

// set sets a counter of IDs to something above, or to 0, if nobody has changed it meanwhile.
func (c *client) set(key string) {
	seen, err := c.seeNumber(c.load.life, key)
	if err != nil {
		return
	}
	r := c.begin(history.NumberSet)
	r.Key, r.Number = key, &history.Number{Expected: seen}
	if c.chance(2) {
		r.Number.Wanted = seen + c.rand.Int64N(20)
	}
	ctx, cancel := context.WithTimeout(c.load.life, patience)
	defer cancel()
	r.Number.After, err = c.sdk.Counter(key).Set(ctx, r.Number.Wanted, conclave.IfValueIs(seen))
	r.Number.Before = seen
	c.counted(&r, err)
}

// seeNumber reads a counter, and who waits for it.
func (c *client) seeNumber(ctx context.Context, key string) (int64, error) {
	r := c.begin(history.NumberSeen)
	r.Key, r.Number = key, &history.Number{}
	ctx, cancel := context.WithTimeout(ctx, deadlines[len(deadlines)-1])
	defer cancel()
	info, err := c.sdk.Counter(key).Info(ctx)
	if err == nil {
		r.Number.Before, r.Number.After = info.Value, info.Value
		if len(info.Waiters) > 0 {
			r.Number.Wanted, r.Lease = info.Waiters[0].AtLeast, int64(info.Waiters[0].Lease)
		}
	}
	c.read(&r, err)
	return r.Number.After, err
}
