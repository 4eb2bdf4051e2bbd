package migrate

import (
	"github.com/golang/snappy"

	"github.com/conclavehq/conclave/internal/format/archive"
)

const (
	// leaseMemory is the memory of a lease, and leasedKeyMemory that of an attached key without its name.
	leaseMemory     = 400
	leasedKeyMemory = 125
)

// Size estimates what the contents of an archive take on each node that stores them.
type Size struct{ Memory, Disk int64 }

// add counts a block of an archive. Nodes compress with Snappy or MinLZ, whose output can be a tenth larger.
func (s *Size) add(keys []archive.Key, leases []archive.Lease) {
	s.Memory += int64(len(leases)) * leaseMemory
	var block []byte
	for _, k := range keys {
		block = append(append(block, k.Key...), k.Value...)
		if k.Lease != 0 {
			s.Memory += int64(leasedKeyMemory + len(k.Key))
		}
	}
	s.Disk += int64(len(snappy.Encode(nil, block)))
}
