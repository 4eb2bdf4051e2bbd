// Package shape measures an encoded request before it is decoded. An element can take two bytes on the
// wire and over a hundred in memory, and each level of nesting takes a stack frame, so a limit on the
// size alone does not bound the cost of decoding. A measurement allocates nothing.
package shape

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
)

const (
	// MaxElements is the number of elements that any request may have. It is 1 MiB of JSON with 8 bytes for each value.
	MaxElements = 128 << 10
	// bytesPerElement admits more elements in a large request, such as an import.
	bytesPerElement = 32
	// maxDepth admits a JSON value of 100 levels in a transaction. Each of its levels is up to three messages.
	maxDepth = 400
	// smallBytes is the size up to which a request is cheap to decode, whatever it contains.
	smallBytes = 1 << 10
	// denseElements is the number of elements above which requests are decoded one at a time.
	denseElements = 16 << 10
)

// ErrTooComplex matches the error for a request with too many elements or levels.
var ErrTooComplex = errors.New("the request is too complex")

var errTooDeep = fmt.Errorf("%w: it is nested more than %d deep", ErrTooComplex, maxDepth)

// dense is held while a request with many elements is decoded. Such a decoder is preempted before it
// finishes, so the memory of concurrent ones would add up.
var dense sync.Mutex

// Limit is the number of elements that a decoder accepts. The default, 0, is MaxElements or more in a large request.
type Limit int

// decode calls decode unless a request of size bytes has too many elements.
func (l Limit) decode(elements, size int, decode func() error) error {
	if most := cmp.Or(int(l), max(MaxElements, size/bytesPerElement)); elements > most {
		return fmt.Errorf("%w: it has %d elements, and the limit is %d; split it, or send JSON values as text", ErrTooComplex, elements, most)
	}
	if elements > denseElements {
		dense.Lock()
		defer dense.Unlock()
	}
	return decode()
}
