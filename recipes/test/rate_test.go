package test

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/model"
	"github.com/conclavehq/conclave/recipes/rate"
)

// obviousBucket counts tokens as fractions.
type obviousBucket struct {
	tokens *big.Rat // below 0 while callers wait
	at     int64
}

// take fills the bucket, takes n tokens if the caller would wait for maxWait ms at most, and
// returns how long it would have to wait.
func (b *obviousBucket) take(now, n, maxWait int64, rate *logv1.Rate) (wait int64, taken bool) {
	speed := big.NewRat(rate.GetTokens(), rate.GetPeriodMs())
	full := new(big.Rat).SetInt64(rate.GetBurst())
	have := new(big.Rat).Mul(speed, new(big.Rat).SetInt64(now-b.at))
	if have.Add(have, b.tokens); have.Cmp(full) > 0 {
		have.Set(full)
	}
	have.Sub(have, new(big.Rat).SetInt64(n))
	if have.Sign() < 0 {
		late := new(big.Rat).Quo(new(big.Rat).Neg(have), speed)
		up := new(big.Int).Add(late.Num(), new(big.Int).Sub(late.Denom(), big.NewInt(1)))
		wait = up.Quo(up, late.Denom()).Int64()
	}
	if wait > maxWait {
		return wait, false
	}
	b.tokens, b.at = have, now
	return wait, true
}

// Guarantees B1, B2, B3 and B5: random takes get what an obvious bucket gives, to the
// millisecond, and nothing is left behind.
func TestRateAgreesWithObviousModel(t *testing.T) {
	rates := []*logv1.Rate{
		{Tokens: 3, PeriodMs: 1000, Burst: 7}, {Tokens: 1, PeriodMs: 7, Burst: 1}, {Tokens: 1000, PeriodMs: 1000, Burst: 40},
		{Tokens: 100_000_000, PeriodMs: 1, Burst: 100_000_000}, {Tokens: 7, PeriodMs: 366 * 24 * 3600 * 1000, Burst: 100_000_000},
	}
	for i, rate := range rates {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			r := rand.New(rand.NewPCG(uint64(i), 1))
			state, clock := model.New(), int64(0)
			apply := func(cmd *logv1.Command) *logv1.Result {
				cmd.NamespaceId = 1
				result, _ := state.Apply(cmd, core.Clock(clock), r.Int64N(1<<40)) // the wall clock jumps
				return result
			}
			expire := func() {
				apply(&logv1.Command{Body: &logv1.Command_ExpireTimers{ExpireTimers: &logv1.ExpireTimers{}}})
			}
			bucket := &obviousBucket{tokens: new(big.Rat).SetInt64(rate.GetBurst())}
			refused := 0
			for range 3000 {
				clock += r.Int64N(2 * max(1, rate.GetPeriodMs()/rate.GetTokens()))
				take := &logv1.TakeRate{Name: "a", Tokens: 1 + r.Int64N(rate.GetBurst()), Rate: rate, MaxWaitMs: r.Int64N(2) * r.Int64N(5000)}
				result := apply(&logv1.Command{Body: &logv1.Command_TakeRate{TakeRate: take}})
				wait, taken := bucket.take(clock, take.GetTokens(), take.GetMaxWaitMs(), rate)
				if got := result.GetTakeRate(); (got != nil) != taken || taken && got.GetWaitMs() != wait {
					t.Fatalf("at %d, %v got %v; the model says %d ms, taken %v", clock, take, result, wait, taken)
				}
				if !taken {
					refused++
					if got := result.GetRefusal().GetRetryAfterMs(); got != wait-take.GetMaxWaitMs() {
						t.Fatalf("at %d, %v may come back in %d ms, not %d", clock, take, got, wait-take.GetMaxWaitMs())
					}
				}
				if r.IntN(3) == 0 {
					expire()
				}
			}
			if refused == 0 || refused == 3000 {
				t.Errorf("%d of 3000 takes were refused", refused)
			}
			clock += 1 << 60
			expire()
			for table := range keys.Table(0xFF) {
				if left := state.Records(1, table); len(left) > 0 {
					t.Errorf("table %#x still has %x", table, left[0].Key)
				}
			}
		})
	}
}

// Guarantee B5: a million names that were used once are gone when their buckets are full.
func TestIdleRatesLeaveNoRecord(t *testing.T) {
	names := 1_000_000
	if testing.Short() {
		names = 10_000
	}
	s := &meterState{model: model.New()}
	limit := &logv1.Rate{Tokens: 10, PeriodMs: 1000, Burst: 20}
	for i := range names {
		measure(t, s, rate.TakeRate, &logv1.TakeRate{Name: fmt.Sprint(i), Tokens: 1, Rate: limit})
	}
	if got := s.records.Len(); got != 2*names {
		t.Fatalf("%d names have %d records", names, got)
	}
	s.model.Begin(1, 100, 0) // the clock goes on
	for s.records.Len() > 0 {
		if result, _ := measure(t, s, core.ExpireTimers, &logv1.ExpireTimers{}); result.GetFired() == 0 {
			t.Fatalf("%d records are left", s.records.Len())
		}
	}
}
