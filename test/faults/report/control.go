package report

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Control adds up what became of the two registers outside: the same workers wrote to
// one with their tokens and to the other without.
type Control struct {
	// Lost is how many of the updates without a token were lost.
	Lost    int `yaml:"lost"`
	Updates int `yaml:"updates"`
	// GuardedLost is how many of those with a token were, as far as the runs tell.
	GuardedLost    int `yaml:"guarded_lost"`
	GuardedUpdates int `yaml:"guarded_updates"`
}

// registers is how package check tells of both. Runs that were judged before it
// counted lost updates of the first say nothing of them.
var registers = regexp.MustCompile(`(\d+) writes with the token \((\d+) stale ones refused(?:, (\d+) lost an update)?\), (\d+) without, of which (\d+) lost an update`)

func (c *Control) add(notes []string) {
	for _, note := range notes {
		m := registers.FindStringSubmatch(note)
		if m == nil {
			continue
		}
		number := func(i int) int {
			n, _ := strconv.Atoi(m[i])
			return n
		}
		c.Lost, c.Updates = c.Lost+number(5), c.Updates+number(4)
		if m[3] != "" {
			c.GuardedLost, c.GuardedUpdates = c.GuardedLost+number(3), c.GuardedUpdates+number(1)-number(2)
		}
	}
}

func (c *Control) write(w *strings.Builder) {
	if c.Updates == 0 {
		return
	}
	_, _ = fmt.Fprintf(w, "\nControl: a register that ignores fencing tokens lost %d of %d updates", c.Lost, c.Updates)
	if c.GuardedUpdates > 0 {
		_, _ = fmt.Fprintf(w, "; one that checks them lost %d of %d", c.GuardedLost, c.GuardedUpdates)
	}
	w.WriteString(".\n")
}
