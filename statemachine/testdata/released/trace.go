package model

import (
	"fmt"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes"
)

// maxTraced is how many commands of one state are printed.
const maxTraced = 1000

// traces has the number of each state, and how many of its commands were printed.
var traces = map[*State]*struct{ number, commands int }{}

// Apply prints a command for record_test.go, and applies it.
func (s *State) Apply(cmd *logv1.Command, clock recipes.Clock, wallMS int64) (*logv1.Result, []*queryv1.Event) {
	if traces[s] == nil {
		traces[s] = &struct{ number, commands int }{number: len(traces)}
	}
	if trace := traces[s]; trace.commands < maxTraced {
		trace.commands++
		encoded, err := cmd.MarshalVT()
		if err != nil {
			panic(err)
		}
		fmt.Printf("command %d %d %d %d %x\n", trace.number, s.Format, clock, wallMS, encoded)
	}
	return s.untraced(cmd, clock, wallMS)
}
