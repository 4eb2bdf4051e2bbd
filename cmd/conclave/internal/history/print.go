package history

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// record is the JSON form of a record.
type record struct {
	Type       string           `json:"type"`
	Kind       string           `json:"kind"`
	Name       string           `json:"name"`
	Instance   string           `json:"instance,omitempty"`
	Address    string           `json:"address,omitempty"`
	Partitions string           `json:"partitions,omitempty"`
	Slot       *int             `json:"slot,omitempty"`
	Holder     *output.Card     `json:"holder"`
	HolderUser string           `json:"holder_user,omitempty"`
	Lease      conclave.LeaseID `json:"lease,omitempty"`
	Token      conclave.Token   `json:"token,omitempty"`
	Waited     output.Duration  `json:"waited,omitempty"`
	Began      time.Time        `json:"began"`
	Ended      time.Time        `json:"ended,omitzero"`
	Cause      string           `json:"cause,omitempty"`
	Reason     string           `json:"reason,omitempty"`
	Actor      string           `json:"actor,omitempty"`
	User       string           `json:"user,omitempty"`
	Lost       bool             `json:"lost"`
	Totals     *totals          `json:"totals,omitempty"`
}

type totals struct {
	Name        string          `json:"name,omitempty"`
	Count       int64           `json:"count"`
	Lost        int64           `json:"lost"`
	Waits       int64           `json:"waits"`
	Held        output.Duration `json:"held"`
	Waited      output.Duration `json:"waited"`
	LongestWait output.Duration `json:"longest_wait"`
}

type period struct {
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
}

func newTotals(name string, t conclave.HoldTotals) *totals {
	return &totals{name, t.Count, t.Lost, t.Waits, output.Duration(t.Held), output.Duration(t.Waited), output.Duration(t.LongestWait)}
}

func newRecord(r conclave.HistoryRecord) record {
	out := record{
		Type: r.Type, Kind: r.Resource.Kind, Name: r.Resource.Name, Instance: r.Instance, Address: r.Address, Partitions: r.Partitions.String(),
		Holder: output.NewCard(&r.Holder), HolderUser: r.HolderUser, Lease: r.Lease, Token: r.Token, Waited: output.Duration(r.Waited),
		Began: r.Holder.Since, Cause: r.Cause, Reason: r.Reason, Actor: r.Actor, User: r.User, Lost: r.Lost,
	}
	if r.Slot >= 0 {
		out.Slot = &r.Slot
	}
	switch r.Type {
	case "status":
		out.Began = r.Time
	case "summary":
		out.Ended, out.Totals = r.Time, newTotals("", r.Totals)
	case "ended":
		out.Ended = r.Time
	}
	return out
}

func printRecords(ctx context.Context, a *cli.App, c *conclave.Client, q conclave.HistoryQuery, limit int) error {
	var coverage conclave.Coverage
	records, rows := []record{}, [][]string{}
	for first := true; first || q.Page != "" && len(records) < limit; first = false {
		q.Limit = min(limit-len(records), pageSize)
		page, err := c.History(ctx, q)
		if err != nil {
			return err
		}
		if q.Page = page.NextPage; first || len(page.Gaps) > len(coverage.Gaps) {
			coverage = page.Coverage
		}
		for _, r := range page.Records {
			records = append(records, newRecord(r))
			rows = append(rows, row(r, records[len(records)-1]))
		}
	}
	data := map[string]any{"records": records, "more": q.Page != ""}
	notes := describe(coverage, data)
	if q.Page != "" {
		notes = append(notes, "there are older records; raise --limit, or use --until")
	}
	return printTable(a, data, []string{"BEGAN", "ENDED", "LASTED", "RESOURCE", "HOLDER", "TOKEN", "WAITED", "CAUSE"}, rows, "nothing is on record", notes)
}

func row(r conclave.HistoryRecord, view record) []string {
	resource, holder := r.Resource.Kind+" "+r.Resource.Name, r.Holder.String()
	switch {
	case r.Instance != "":
		resource += ", instance " + r.Instance + " at " + r.Address
	case view.Partitions != "":
		resource += " " + view.Partitions
	case r.Slot >= 0:
		resource += ", slot " + strconv.Itoa(r.Slot)
	}
	if r.HolderUser != "" {
		holder += " as " + r.HolderUser
	}
	if r.Totals.SeveralHolders {
		holder += " and others"
	}
	ended, lasted, token, waited := "-", "-", "-", "-"
	if !view.Ended.IsZero() {
		ended, lasted = output.FormatTime(view.Ended), output.FormatDuration(max(0, view.Ended.Sub(view.Began)))
	}
	if r.Token != 0 {
		token = r.Token.String()
	}
	if d := r.Waited + r.Totals.Waited; d > 0 {
		waited = output.FormatDuration(d)
	}
	return []string{output.FormatTime(view.Began), ended, lasted, resource, holder, token, waited, cause(r)}
}

func cause(r conclave.HistoryRecord) string {
	text := r.Cause
	switch r.Type {
	case "current":
		return "has not ended"
	case "summary":
		return fmt.Sprintf("summary of %s, %d lost; not all are listed", output.Count(r.Totals.Count, "record"), r.Totals.Lost)
	case "status":
		text = "became " + text
	}
	if by := cmp.Or(r.User, r.Actor); by != "" {
		text += " by " + by
	}
	if r.Reason != "" {
		text += ": " + r.Reason
	}
	return output.OneLine(text)
}

func printContended(ctx context.Context, a *cli.App, c *conclave.Client, within conclave.Period, limit int) error {
	locks, coverage, err := c.ContendedLocks(ctx, within, limit)
	if err != nil {
		return err
	}
	all, rows := []*totals{}, [][]string{}
	for _, l := range locks {
		all = append(all, newTotals(l.Name, l.HoldTotals))
		rows = append(rows, []string{
			l.Name, output.FormatDuration(l.Waited), output.FormatDuration(l.LongestWait), fmt.Sprint(l.Waits), fmt.Sprint(l.Count), output.FormatDuration(l.Held), fmt.Sprint(l.Lost),
		})
	}
	data := map[string]any{"locks": all}
	return printTable(a, data, []string{"NAME", "WAITED", "LONGEST WAIT", "WAITS", "HOLDS", "HELD", "LOST"}, rows, "no wait is on record", describe(coverage, data))
}

// describe adds a coverage to the JSON form, and returns it as lines.
func describe(c conclave.Coverage, data map[string]any) (lines []string) {
	list := func(key string, all []conclave.Period) string {
		views, texts := []period{}, []string{}
		for _, p := range all {
			views, texts = append(views, period(p)), append(texts, output.FormatTime(p.Since)+" to "+output.FormatTime(p.Until))
		}
		data[key] = views
		return strings.Join(texts, ", ")
	}
	data["covers"], data["restricted"] = nil, c.Restricted
	if lines = []string{"no node has recorded this period; see --journal-retention of conclave server"}; !c.Period.Until.IsZero() {
		data["covers"], lines[0] = period(c.Period), "this covers "+output.FormatTime(c.Period.Since)+" to "+output.FormatTime(c.Period.Until)
	}
	if gaps := list("gaps", c.Gaps); gaps != "" {
		lines = append(lines, "records may be missing in these gaps: "+gaps)
	}
	if summarized := list("summarized", c.Summarized); summarized != "" {
		lines = append(lines, "records of busy or ever new names may be missing from "+summarized)
	}
	if c.Restricted {
		lines = append(lines, "it omits the resources that this user may not read")
	}
	return lines
}

// printTable prints rows, or the text empty without any. Except in JSON, the notes follow.
func printTable(a *cli.App, data any, header []string, rows [][]string, empty string, notes []string) error {
	result := output.Result{Data: data, Header: header, Rows: rows, Notes: notes}
	if len(rows) == 0 {
		result.Plain = func(w io.Writer) { fmt.Fprintln(w, empty) }
	}
	return a.Print(result)
}
