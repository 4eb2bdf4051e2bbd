package test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/model"
)

// passage is a take: so many tokens are used at a time, unless it is canceled.
type passage struct {
	at, tokens  int64
	reservation *logv1.RateReservation
}

// limiter runs commands for one bucket, and records the takes that are not canceled.
type limiter struct {
	*testing.T
	state    *model.State
	clock    int64
	passages []passage
}

func (l *limiter) apply(cmd *logv1.Command) *logv1.Result {
	cmd.NamespaceId = 1
	result, _ := l.state.Apply(cmd, core.Clock(l.clock), 0)
	return result
}

func (l *limiter) expire() {
	l.apply(&logv1.Command{Body: &logv1.Command_ExpireTimers{ExpireTimers: &logv1.ExpireTimers{}}})
}

// take returns the wait of a take that accepts any.
func (l *limiter) take(rate *logv1.Rate, tokens int64) int64 {
	l.Helper()
	result := l.apply(&logv1.Command{Body: &logv1.Command_TakeRate{TakeRate: &logv1.TakeRate{Name: "a", Tokens: tokens, Rate: rate, MaxWaitMs: 1 << 40}}})
	taken := result.GetTakeRate()
	if taken == nil {
		l.Fatalf("take: %v", result)
	}
	l.passages = append(l.passages, passage{l.clock + taken.GetWaitMs(), tokens, taken.GetReservation()})
	return taken.GetWaitMs()
}

// cancel cancels a take twice. Only the first time counts, and only during its wait.
func (l *limiter) cancel(i int) {
	l.Helper()
	p := l.passages[i]
	pending := p.at > l.clock && p.reservation != nil
	for _, want := range []bool{pending, false} {
		result := l.apply(&logv1.Command{Body: &logv1.Command_CancelRate{CancelRate: &logv1.CancelRate{Name: "a", Reservation: p.reservation}}})
		if result.GetCancelRate().GetCanceled() != want {
			l.Fatalf("at %d, the cancel of %+v: %v, want %v", l.clock, p, result, want)
		}
	}
	if pending {
		l.passages = slices.Delete(l.passages, i, i+1)
	}
}

// checkRate checks all windows, with a millisecond for waits that are rounded up.
func checkRate(t *testing.T, passages []passage, rate *logv1.Rate) {
	t.Helper()
	slices.SortFunc(passages, func(a, b passage) int { return cmp.Compare(a.at, b.at) })
	for i, first := range passages {
		var sum int64
		for _, last := range passages[i:] {
			sum += last.tokens
			if (sum-rate.GetBurst())*rate.GetPeriodMs() > (last.at-first.at+1)*rate.GetTokens() {
				t.Fatalf("%d tokens from %d to %d ms at %v", sum, first.at, last.at, rate)
			}
		}
	}
}

// Guarantees B1, B4, B5 and B7: cancels in any order never let the rate be exceeded, also after
// it was lowered, and leave nothing behind.
func TestCanceledWaitsKeepTheRate(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 1))
		l := &limiter{T: t, state: model.New()}
		run := func(rate *logv1.Rate) {
			for range 300 {
				switch r.IntN(8) {
				case 0:
					l.clock += r.Int64N(4 * rate.GetBurst() * rate.GetPeriodMs() / rate.GetTokens())
					l.expire()
				case 1, 2, 3:
					l.take(rate, 1+r.Int64N(rate.GetBurst()))
				default:
					if n := len(l.passages); n > 0 {
						l.cancel(n - 1 - r.IntN(min(n, 12)))
					}
				}
			}
		}
		fast := &logv1.Rate{Tokens: 7 + r.Int64N(20), PeriodMs: 1000, Burst: 1 + r.Int64N(6)}
		slow := &logv1.Rate{Tokens: 1 + r.Int64N(60), PeriodMs: 60_000, Burst: 1 + r.Int64N(fast.GetBurst())}
		run(fast)
		for range 10 {
			l.take(fast, 1)
		}
		last := l.passages[len(l.passages)-1].reservation.GetSerial()
		l.apply(&logv1.Command{Body: &logv1.Command_SetRate{SetRate: &logv1.SetRate{Name: "a", Rate: slow}}})
		lowered := l.clock
		run(slow)

		checkRate(t, l.passages, fast)
		checkRate(t, slices.DeleteFunc(l.passages, func(p passage) bool {
			return p.at <= lowered || p.reservation != nil && p.reservation.GetSerial() <= last
		}), slow)
		l.apply(&logv1.Command{Body: &logv1.Command_SetRate{SetRate: &logv1.SetRate{Name: "a"}}})
		l.clock += 1 << 40
		l.expire()
		for _, table := range []keys.Table{keys.Rate, keys.RateWait, keys.Timer} {
			if left := l.state.Records(1, table); len(left) > 0 {
				t.Fatalf("seed %d: table %#x still has %x", seed, table, left[0].Key)
			}
		}
	}
}

// Guarantee B7: canceled waits delay nobody, in whatever order they are canceled.
func TestCanceledWaitsDelayNobody(t *testing.T) {
	rate := &logv1.Rate{Tokens: 1, PeriodMs: 1000, Burst: 1}
	for _, staying := range []int{0, 1} {
		l, r := &limiter{T: t, state: model.New()}, rand.New(rand.NewPCG(1, 2))
		for range 3000 {
			l.take(rate, 1)
		}
		for len(l.passages) > 1+staying { // the first did not wait, and the last may stay
			l.cancel(1 + r.IntN(len(l.passages)-1-staying))
		}
		l.clock = 400
		for _, want := range []int64{600, 1600} {
			if wait := l.take(rate, 1); wait != want {
				t.Errorf("with %d waiting, the next wait is %d ms, want %d", staying, wait, want)
			}
		}
	}
}

// Guarantee B4: callers that alternate between two rates get no more than the larger allows.
func TestAlternatingRatesCreateNoTokens(t *testing.T) {
	large, small := &logv1.Rate{Tokens: 100, PeriodMs: 1000, Burst: 1000}, &logv1.Rate{Tokens: 2, PeriodMs: 1000, Burst: 2}
	l := &limiter{T: t, state: model.New()}
	for range 50 {
		l.take(large, 900)
		l.take(small, 1)
		l.passages = l.passages[:len(l.passages)-1] // its wait follows its own rate
	}
	checkRate(t, l.passages, large)
}

// Waits past the limit cannot be canceled, and no later take gets their time.
func TestWaitsPastTheLimitAreKept(t *testing.T) {
	const limit = 10_000
	rate := &logv1.Rate{Tokens: 1, PeriodMs: 1000, Burst: 2}
	l := &limiter{T: t, state: model.New()}
	for range 2 + limit + 2 {
		l.take(rate, 1)
	}
	if l.passages[1+limit].reservation == nil || l.passages[2+limit].reservation != nil {
		t.Fatalf("the waits at the limit are %+v", l.passages[1+limit:])
	}
	l.cancel(1 + limit)
	if wait := l.take(rate, 2); wait != (limit+4)*1000 {
		t.Errorf("the next wait is %d ms", wait)
	}
}
