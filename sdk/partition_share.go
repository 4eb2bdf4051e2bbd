package conclave

import (
	"context"
	"fmt"
	"strings"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fencing"
)

// Partition is one of the partitions that a group divides. Package sqlfence accepts those that Group.Do and
// Group.DoEach pass to their function.
type Partition struct {
	fenced
	// Number counts from 0.
	Number int
	// Token is the fencing token, which is greater than those of the partition's earlier owners.
	Token Token

	group string
	held  *fencing.Membership // nil outside such a function
}

// Guard makes a write fail with ErrGuardFailed unless the partition is still assigned with this token.
func (p Partition) Guard() Guard { return PartitionGuard(p.group, p.Number, p.Token) }

// Context is done when the partition is lost, or its function has returned. Unlike the context of that function, it
// outlasts a rebalance or a stop, so the function can use it to save its position.
func (p Partition) Context() context.Context {
	if p.held != nil {
		return p.held.Life
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(ErrNotHeld)
	return ctx
}

// Namespace is like [Hold.Namespace]. It is empty for a partition of GroupInfo.
func (p Partition) Namespace() string {
	if p.held == nil {
		return ""
	}
	return p.held.Namespace
}

// Partitions lists the partitions of a group member, in ascending order.
type Partitions []Partition

// String returns the numbers, e.g. "0-15,40".
func (p Partitions) String() string {
	var ranges []string
	for i := 0; i < len(p); i++ {
		text, first := fmt.Sprint(p[i].Number), i
		for i+1 < len(p) && p[i+1].Number == p[i].Number+1 {
			i++
		}
		if i > first {
			text += fmt.Sprintf("-%d", p[i].Number)
		}
		ranges = append(ranges, text)
	}
	return strings.Join(ranges, ",")
}

func partitionsFrom(group string, ranges []*conclavev1.PartitionRange) (all Partitions) {
	for _, r := range ranges {
		for number := int(r.GetFirst()); number <= int(r.GetLast()); number++ {
			all = append(all, Partition{Number: number, Token: Token(r.GetToken()), group: group})
		}
	}
	return all
}
