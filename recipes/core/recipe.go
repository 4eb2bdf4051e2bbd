package core

import (
	"cmp"
	"fmt"
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// Recipe describes what a recipe adds to the mechanisms of this package. It is in the recipe's
// recipe.go. All fields are optional.
type Recipe struct {
	// Owned has the kinds of items that the recipe lists under sessions.
	Owned []OwnedType
	// Timers has the kinds of timers that it arms.
	Timers []TimerType
	// Waits has its kinds of ordered waits.
	Waits []WaitType

	// Grants is the type of the resources that it grants under a token. HeldToken returns the token with
	// which a session holds the resource of a grant, or 0. ExplainLoss adds what the state records about a
	// lost grant; held is its HeldToken.
	Grants      logv1.Thing
	HeldToken   func(r Reader, leaseID int64, grant *queryv1.Grant) int64
	ExplainLoss func(r Reader, lost *queryv1.LostGrant, held int64)
	// Guard checks a transaction's guard (promise R3). known is false for the guards of other recipes.
	Guard func(r Reader, guard *logv1.Guard) (refusal *logv1.Refusal, known bool)

	// Requests describes its commands that may wait.
	Requests *RequestType
	// Releases reports whether a command only ends current grants of sessions for which owns is true.
	Releases func(r Reader, cmd *logv1.Command, owns func(leaseID int64) bool) bool
	// Cancels returns the session whose wait a command cancels, and whether the session has that wait or
	// the grant that it ended in. The session is 0 for any other command, and for a cancellation by ticket,
	// which can name the wait of another session.
	Cancels func(r Reader, cmd *logv1.Command) (leaseID int64, waits bool)

	// Shorten removes from a result what need not be stored for retries. It returns a function that undoes
	// the change, or nil if there was none. Replay completes a stored result for a retry.
	Shorten func(cmd *logv1.Command, result *logv1.Result) (undo func())
	Replay  func(r Reader, cmd *logv1.Command, result *logv1.Result)
	// CompleteTicket adds to the event of a ticket what its record only refers to.
	CompleteTicket func(r Reader, rec *storagev1.TicketRecord, event *queryv1.TicketEvent)
	// Renewed runs at the next renewal of a session whose LeaseRecord has AwaitedAtBarrier.
	Renewed func(tx Tx, leaseID int64)

	// Restore is the recipe's step when a namespace begins in a new cluster, and RestoreSystem its step for
	// the system's namespace. They make sure that no ID repeats.
	Restore, RestoreSystem func(tx Tx, cmd *logv1.Refound)
}

// Catalog is the list of all recipes, indexed by the kinds that they store. Rules get it from their Reader.
type Catalog struct {
	// All has the recipes in the order of NewCatalog.
	All []*Recipe
	// CleanupOrder is the order in which a session that ends in steps releases its items.
	CleanupOrder []OwnedKind

	owned  [256]*OwnedType
	timers [256]*TimerType
	waits  [256]*WaitType
	// These hooks run for frequent commands, so they are not looked up in All.
	cancelable     []*Recipe
	shorten        []func(*logv1.Command, *logv1.Result) func()
	completeTicket []func(Reader, *storagev1.TicketRecord, *queryv1.TicketEvent)
}

// NewCatalog indexes the recipes and this package's own timers. It panics if two declare the same kind.
func NewCatalog(recipes ...*Recipe) *Catalog {
	c := &Catalog{All: append([]*Recipe{ownTimers}, recipes...)}
	for _, recipe := range c.All {
		for i, t := range recipe.Owned {
			declare(&c.owned[t.Kind], &recipe.Owned[i], byte(t.Kind))
			c.CleanupOrder = append(c.CleanupOrder, t.Kind)
		}
		for i, t := range recipe.Timers {
			declare(&c.timers[t.Kind], &recipe.Timers[i], byte(t.Kind))
		}
		for i, t := range recipe.Waits {
			declare(&c.waits[t.Kind], &recipe.Waits[i], byte(t.Kind))
		}
		if recipe.Requests != nil {
			c.cancelable = append(c.cancelable, recipe)
		}
		if recipe.Shorten != nil {
			c.shorten = append(c.shorten, recipe.Shorten)
		}
		if recipe.CompleteTicket != nil {
			c.completeTicket = append(c.completeTicket, recipe.CompleteTicket)
		}
	}
	slices.SortStableFunc(c.CleanupOrder, func(a, b OwnedKind) int { return cmp.Compare(c.owned[a].Phase, c.owned[b].Phase) })
	return c
}

func declare[T any](slot **T, t *T, kind byte) {
	if *slot != nil {
		panic(fmt.Sprintf("recipes: kind %d is declared for two values of %T", kind, t))
	}
	*slot = t
}

// Owned returns the description of a kind of owned item, or nil if only a newer program knows the kind.
func (c *Catalog) Owned(kind OwnedKind) *OwnedType { return c.owned[kind] }

// Granting returns the recipe that grants resources of a type, or nil.
func (c *Catalog) Granting(thing logv1.Thing) *Recipe {
	for _, recipe := range c.All {
		if recipe.Grants == thing && thing != 0 {
			return recipe
		}
	}
	return nil
}

const (
	timerTicketForget TimerKind = 8  // ticket i64: the outcome of a wait is forgotten
	timerDedupeClient TimerKind = 9  // client name: the client may have been idle for too long
	timerCleanup      TimerKind = 31 // lease i64: a session that has ended still owns something
)

var ownTimers = &Recipe{Timers: []TimerType{
	{Kind: timerTicketForget, Fire: func(tx Tx, timer DueTimer) int {
		tx.Delete(TicketKey(tx, ColumnI64(timer.Columns)))
		return 1
	}},
	{Kind: timerDedupeClient, Fire: expireDedupeClient},
	{Kind: timerCleanup, Fire: func(tx Tx, timer DueTimer) int {
		leaseID := ColumnI64(timer.Columns)
		work := max(1, ownedWork(tx, leaseID))
		cleanUp(tx, leaseID)
		return work
	}},
}}
