package pipeline

import (
	"github.com/conclavehq/conclave/internal/net/shape"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// fewElements is the size of the calls that always pass, such as renewals and releases.
const fewElements = shape.MaxElements / maxCalls

// elementCount limits the elements of a message's calls together, because those are in memory at the same time.
type elementCount struct {
	// needed is false if the message is too small to reach the limit.
	needed bool
	used   int
}

func elementsOf(calls []*conclavev1.Call) elementCount {
	size := 0
	for _, call := range calls {
		size += len(call.GetRequest())
	}
	return elementCount{needed: size > shape.MaxElements}
}

// admit counts a request, unless the earlier ones have reached the limit. Its client then sends it again.
func (c *elementCount) admit(request []byte, procedure *Procedure) bool {
	if !c.needed || procedure == unknown {
		return true
	}
	n, _ := shape.Elements(request, procedure.Request) // decoding reports the error
	if c.used >= shape.MaxElements && n > fewElements {
		return false
	}
	c.used += n
	return true
}
