package explain

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/inspect/sentence"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

func (e *Explainer) getBarrier(name string) *queryv1.BarrierInfo {
	return e.ask(&queryv1.Query{Body: &queryv1.Query_GetBarrier{
		GetBarrier: &queryv1.GetBarrier{Name: name, Parties: maxListed},
	}}).GetGetBarrier().GetBarrier()
}

func (e *Explainer) barrier() {
	rounds := e.getBarrier(e.name).GetRounds()
	if len(rounds) == 0 {
		return
	}
	e.say(0, "barrier: {}", e.name)
	for _, r := range rounds {
		inside := "waits to enter"
		if r.GetBegun() {
			inside = "is inside"
			e.say(0, "round {}, with {} parties: {} inside, {} wait to leave", r.GetRound(), r.GetParties(), r.GetInside(), r.GetLeaving())
		} else {
			e.say(0, "round {}: {} of {} have entered", r.GetRound(), r.GetInside(), r.GetParties())
		}
		for _, p := range r.GetWho() {
			state := inside
			if p.GetLeaving() {
				state = "has left"
			}
			e.say(1, "{} {} since {}", p.GetCard(), state, began(p.GetCard()))
		}
		if len(r.GetMissing()) > 0 {
			e.say(1, "lost, and waited for: {}", strings.Join(r.GetMissing(), ", "))
		}
	}
	e.say(0, "to abort it: {}", sentence.Command("barrier break", "--reason TEXT", e.name))
}

// instances returns the instances of the service after an ID.
func (e *Explainer) instances(after string, limit int32) *queryv1.ListInstancesResult {
	q := &queryv1.ListInstances{Service: e.name, Limit: limit}
	if after != "" {
		q.AfterService, q.AfterId = e.name, after
	}
	return e.ask(&queryv1.Query{Body: &queryv1.Query_ListInstances{ListInstances: q}}).GetListInstances()
}

func (e *Explainer) service() {
	page := e.instances("", maxSentences)
	for _, i := range page.GetInstances() {
		e.instance(i)
	}
	e.out.Truncated = e.out.Truncated || page.GetMore()
}

func (e *Explainer) instance(i *logv1.Instance) {
	e.say(0, "instance {} of service {} at {} is {}, registered by {} since {}",
		strconv.Quote(i.GetId()), translate.ResourceRef(logv1.Thing_THING_SERVICE, e.name), i.GetAddress(),
		strings.ToLower(strings.TrimPrefix(i.GetStatus().String(), "INSTANCE_STATUS_")), i.GetCard(), began(i.GetCard()))
	if i.GetCheckError() != "" {
		e.say(1, "its health check has failed: {}", strconv.Quote(i.GetCheckError()))
	}
}

// oneInstance explains an instance, and returns false if there is none with that ID.
func (e *Explainer) oneInstance(id string) bool {
	for after, more := id[:len(id)-1], true; more; { // a prefix sorts before the ID
		page := e.instances(after, maxListed)
		for _, i := range page.GetInstances() {
			if after = i.GetId(); after > id {
				return false
			}
			if after != id {
				continue
			}
			e.instance(i)
			if session := e.session(i.GetLeaseId()); session != nil {
				e.say(1, "it expires in {} unless renewed", sentence.Millis(session.GetLease().GetRemainingMs()))
			}
			e.waits(1, i.GetLeaseId(), i.GetCard(), nil)
			e.say(0, "to remove it: {}", sentence.Command("service deregister", "", e.name, id))
			return true
		}
		more = page.GetMore()
	}
	return false
}

func (e *Explainer) getCounter(name string) *queryv1.CounterInfo {
	return e.ask(&queryv1.Query{Body: &queryv1.Query_GetCounter{
		GetCounter: &queryv1.GetCounter{Name: name, Waiters: maxListed},
	}}).GetGetCounter().GetCounter()
}

func (e *Explainer) counter() {
	c := e.getCounter(e.name)
	if c.GetValue() == 0 && c.GetGiven() == 0 && len(c.GetWaiters()) == 0 {
		return
	}
	e.count(0, c)
	for _, w := range c.GetWaiters() {
		e.say(1, "{} waits for it to reach {} since {}", w.GetCard(), w.GetAtLeast(), began(w.GetCard()))
	}
	if len(c.GetWaiters()) > 0 {
		first := c.GetWaiters()[0].GetAtLeast()
		e.say(0, "to release the first waiter: {}", sentence.Command("counter add", "", e.name, first-c.GetValue()))
		if c.GetValue() == 0 && first == 1 {
			e.say(0, "if it is a gate: {}", sentence.Command("barrier open", "", e.name))
		}
	}
}

func (e *Explainer) count(depth int, c *queryv1.CounterInfo) {
	format := "counter {} is at {}"
	if len(c.GetWaiters()) == 0 {
		format += " and has no waiters"
	}
	e.say(depth, format, translate.ResourceRef(logv1.Thing_THING_COUNTER, c.GetName()), c.GetValue())
}

// periods has the periods that --rate writes as a unit alone.
var periods = map[time.Duration]string{time.Second: "s", time.Minute: "m", time.Hour: "h"}

func (e *Explainer) rate() {
	r := e.ask(&queryv1.Query{Body: &queryv1.Query_GetRate{GetRate: &queryv1.GetRate{Name: e.name}}}).GetGetRate().GetRate()
	rate, fullIn := r.GetRate(), sentence.Millis(r.GetFullInMs())
	if rate.GetTokens() == 0 {
		return
	}
	by, period := "its clients", any(sentence.Millis(rate.GetPeriodMs()))
	if r.GetFixed() {
		by = "an administrator"
	}
	if unit, ok := periods[sentence.Millis(rate.GetPeriodMs())]; ok {
		period = unit
	}
	e.say(0, "rate limit {} allows {}/{} with a burst of {}, as set by {}",
		translate.ResourceRef(logv1.Thing_THING_RATE, e.name), rate.GetTokens(), period, rate.GetBurst(), by)
	switch {
	case r.GetLeft() <= 0:
		others := time.Duration(float64(sentence.Millis(rate.GetPeriodMs())) * float64(rate.GetBurst()-1) / float64(rate.GetTokens()))
		e.say(1, "no tokens are left; the next is available in {}, and the bucket is full in {}", max(fullIn-others, time.Millisecond), fullIn)
	case fullIn > 0:
		e.say(1, "tokens left: {}; the bucket is full in {}", r.GetLeft(), fullIn)
	default:
		e.say(1, "the bucket is full")
	}
	if fullIn > 0 {
		e.say(1, "the clients that took tokens are not recorded")
	}
	e.say(0, "to raise the limit: {}", sentence.Command("limit set", "--rate N/TIME", e.name))
}

func (e *Explainer) group() {
	g := e.ask(&queryv1.Query{Body: &queryv1.Query_GetGroup{GetGroup: &queryv1.GetGroup{Name: e.name}}}).GetGetGroup().GetGroup()
	if g.GetSize() == 0 {
		return
	}
	e.say(0, "group {} divides {} partitions among {} members", translate.ResourceRef(logv1.Thing_THING_PARTITION, e.name), g.GetOf(), g.GetSize())
	for _, m := range g.GetMembers() {
		card := m.GetCard()
		has, count := partitions(m.GetPartitions())
		switch {
		case m.GetQuota() == 0 && len(m.GetSurplus()) == 0 && e.Now.Sub(time.UnixMilli(card.GetSinceMs())) < 5*time.Second:
			e.say(1, "{} joined at {}, and gets its share about a second later", card, began(card))
		case count == 0:
			e.say(1, "{} has no partitions", card)
		default:
			e.say(1, "{} has {}", card, has)
		}
		if missing := m.GetQuota() - count; missing > 0 {
			e.say(2, "it waits for {} more, until other members release them", missing)
		}
		if surplus, count := partitions(m.GetSurplus()); count > 0 {
			e.say(2, "it was asked at {} to release {}, and still holds them", sentence.Time(m.GetAskedMs()), surplus)
			e.say(2, "to remove it: {}", sentence.Command("partitions break", "--reason TEXT", e.name, m.GetLeaseId()))
			e.waits(2, m.GetLeaseId(), card, nil)
		}
	}
}

// partitions returns ordered ranges as text such as "0-3,7", and the number of partitions in them.
func partitions(ranges []*logv1.PartitionRange) (text string, count int64) {
	var parts []string
	for i := 0; i < len(ranges); i++ {
		first := ranges[i].GetFirst()
		for i+1 < len(ranges) && ranges[i+1].GetFirst() == ranges[i].GetLast()+1 { // they differ in their tokens
			i++
		}
		part, last := fmt.Sprint(first), ranges[i].GetLast()
		if last > first {
			part += fmt.Sprint("-", last)
		}
		parts, count = append(parts, part), count+int64(last-first)+1
	}
	return strings.Join(parts, ","), count
}
