package rpc

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// A rate has at most maxRateTokens in a period or at once, and at most maxRatePeriod, so that
// the rule can count in 64 bits.
const (
	maxRateTokens = 100_000_000
	maxRatePeriod = 366 * 24 * time.Hour
)

// rateCalls are the unary calls of RateService and RateWaitService.
func rateCalls() []*procedure {
	return []*procedure{
		changing(procedures.TakeRate, planTakeRate),
		changing(procedures.CancelRate, planCancelRate),
		changing(procedures.SetRate, planSetRate),
		asking(procedures.GetRate, planGetRate),
		asking(procedures.ListRates, planListRates),
	}
}

func planTakeRate(req *conclavev1.TakeRateRequest) (out change[*conclavev1.TakeRateResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		between(c, "tokens", req.GetTokens(), 0, maxRateTokens)
		c.rate(req.GetRate())
		c.duration("wait", req.GetWait(), 0, maxTTL)
	})
	take := &logv1.TakeRate{
		Name: req.GetName(), Tokens: cmp.Or(req.GetTokens(), 1),
		Rate: translate.LogRate(req.GetRate()), MaxWaitMs: translate.Millis(req.GetWait()),
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_TakeRate{TakeRate: take}}
	out.respond = func(result *logv1.Result) *conclavev1.TakeRateResponse {
		taken := result.GetTakeRate()
		return &conclavev1.TakeRateResponse{
			Wait: translate.OptionalDuration(taken.GetWaitMs()), Left: taken.GetLeft(), Reservation: formatReservation(taken.GetReservation()),
		}
	}
	return out, err
}

func planCancelRate(req *conclavev1.CancelRateRequest) (out change[*conclavev1.CancelRateResponse], err error) {
	reservation := parseReservation(req.GetReservation())
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		if c.utf8("reservation", req.GetReservation()) && reservation == nil {
			c.invalid("reservation", "must be the reservation of a TakeRate response")
		}
	})
	cancel := &logv1.CancelRate{Name: req.GetName(), Reservation: reservation}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_CancelRate{CancelRate: cancel}}
	out.respond = func(result *logv1.Result) *conclavev1.CancelRateResponse {
		return &conclavev1.CancelRateResponse{Canceled: result.GetCancelRate().GetCanceled()}
	}
	return out, err
}

func formatReservation(r *logv1.RateReservation) string {
	if r == nil {
		return ""
	}
	return fmt.Sprintf("%d-%d", r.GetDueMs(), r.GetSerial())
}

// parseReservation returns nil unless formatReservation has made the text.
func parseReservation(text string) *logv1.RateReservation {
	first, second, _ := strings.Cut(text, "-")
	due, badDue := strconv.ParseInt(first, 10, 64)
	serial, badSerial := strconv.ParseInt(second, 10, 64)
	if badDue != nil || badSerial != nil {
		return nil
	}
	return &logv1.RateReservation{DueMs: due, Serial: serial}
}

func planSetRate(req *conclavev1.SetRateRequest) (out change[*conclavev1.SetRateResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		c.rate(req.GetRate())
	})
	set := &logv1.SetRate{Name: req.GetName(), Rate: translate.LogRate(req.GetRate())}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_SetRate{SetRate: set}}
	out.respond = func(*logv1.Result) *conclavev1.SetRateResponse { return &conclavev1.SetRateResponse{} }
	return out, err
}

func planGetRate(req *conclavev1.GetRateRequest) (out question[*conclavev1.GetRateResponse], err error) {
	err = asked(req, func(c *check) { c.name("name", req.GetName()) })
	out.namespace = req.GetNamespace()
	out.query = &queryv1.Query{Body: &queryv1.Query_GetRate{GetRate: &queryv1.GetRate{Name: req.GetName()}}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.GetRateResponse {
		return &conclavev1.GetRateResponse{Rate: translate.Rate(answer.GetGetRate().GetRate())}
	}
	return out, err
}

func planListRates(req *conclavev1.ListRatesRequest) (out question[*conclavev1.ListRatesResponse], err error) {
	err = asked(req, func(c *check) { c.listing(req) })
	out.namespace = req.GetNamespace()
	out.query = &queryv1.Query{Body: &queryv1.Query_ListRates{ListRates: &queryv1.ListRates{
		Prefix: req.GetPrefix(), After: req.GetAfter(), Limit: pageSize(req.GetLimit()), Fixed: req.GetSet(),
	}}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.ListRatesResponse {
		page := answer.GetListRates()
		return &conclavev1.ListRatesResponse{Rates: translate.Each(page.GetRates(), translate.Rate), More: page.GetMore()}
	}
	return out, err
}

func (c *check) rate(rate *conclavev1.Rate) {
	if rate == nil {
		return
	}
	between(c, "rate.tokens", rate.GetTokens(), 1, maxRateTokens)
	c.duration("rate.period", rate.GetPeriod(), time.Millisecond, maxRatePeriod)
	between(c, "rate.burst", rate.GetBurst(), 0, maxRateTokens)
}
