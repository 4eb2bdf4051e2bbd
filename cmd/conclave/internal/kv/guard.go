package kv

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

const guardRule = "must be mutex:NAME:TOKEN (or TOKEN/SLOT), election:NAME:TERM, claim:QUEUE:JOB:RECEIPT or partition:GROUP:NUMBER:TOKEN"

// defineGuards adds --guard.
func defineGuards(cmd *cobra.Command, given *[]string) {
	cmd.Flags().StringArrayVar(given, "guard", nil, "fencing check: mutex:NAME:TOKEN, election:NAME:TERM, claim:QUEUE:JOB:RECEIPT or partition:GROUP:NUMBER:TOKEN")
}

func parseGuards(given []string) ([]conclave.Guard, error) {
	var guards []conclave.Guard
	for _, text := range given {
		guard, err := parseGuard(text)
		if err != nil {
			return nil, err
		}
		guards = append(guards, guard)
	}
	return guards, nil
}

// parseGuard reads a value of --guard. The numbers are at the end because a name
// may contain colons.
func parseGuard(text string) (conclave.Guard, error) {
	wrong := cli.UsageErrorf("--guard %q: %s", text, guardRule)
	kind, rest, _ := strings.Cut(text, ":")
	name, last, ok := cli.CutLast(rest)
	if !ok {
		return conclave.Guard{}, wrong
	}
	if kind == "mutex" && strings.Contains(last, "/") {
		token, slot, err := cli.ParseHold(last)
		if err != nil {
			return conclave.Guard{}, wrong
		}
		return conclave.HoldRef{Name: name, Token: token, Slot: slot}.Guard(), nil
	}
	token, err := cli.ParseNumber("--guard "+text+": token", last)
	if err != nil {
		return conclave.Guard{}, err
	}
	switch kind {
	case "mutex":
		return conclave.MutexGuard(name, conclave.Token(token)), nil
	case "election":
		return conclave.ElectionGuard(name, conclave.Token(token)), nil
	case "claim":
		queue, id, ok := cli.CutLast(name)
		if !ok {
			return conclave.Guard{}, wrong
		}
		job, err := cli.ParseNumber("--guard "+text+": job", id)
		return conclave.ClaimGuard(queue, conclave.JobID(job), conclave.Token(token)), err
	case "partition":
		if group, number, ok := cli.CutLast(name); ok {
			return partitionGuard(group, number, conclave.Token(token))
		}
	}
	return conclave.Guard{}, wrong
}

func partitionGuard(group, partition string, token conclave.Token) (conclave.Guard, error) {
	number, err := strconv.ParseUint(partition, 10, 32)
	if err != nil {
		return conclave.Guard{}, cli.UsageErrorf("partition %q: must be a whole number, 0 or more", partition)
	}
	return conclave.PartitionGuard(group, int(number), token), nil
}

// conditions converts guards for Txn.If.
func conditions(guards []conclave.Guard) []conclave.Condition {
	var all []conclave.Condition
	for _, guard := range guards {
		all = append(all, guard)
	}
	return all
}
