package conclave

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// PartitionOf returns the partition of a key, which is the same in every client. It sends nothing, and panics if
// the number of partitions is not positive.
func (g *Group) PartitionOf(key string) int {
	if g.of < 1 {
		panic(fmt.Sprintf("conclave: group %q has %d partitions, and needs 1 or more", g.name, g.of))
	}
	sum := sha256.Sum256([]byte(key))
	return int(uint64(binary.BigEndian.Uint32(sum[:])) % uint64(g.of))
}

// Ownership says who owns a partition.
type Ownership struct {
	Partition int
	// Owner is nil if the partition has none.
	Owner *PartitionOwner
}

// PartitionOwner is the member that owns a partition.
type PartitionOwner struct {
	// Value is that of its option MemberValue.
	Value string
	// Token is the partition's fencing token.
	Token Token
	Lease LeaseID
	Card  Card
}

// Observe yields the owner of every partition, and then each change. It does not join the group. After a reconnect it
// continues with the owners at that time, so it may skip some. An observed owner may have lost its partition already;
// only a guard proves that it is current. It fails with ErrPartitionsDiffer if the members have another number.
func (g *Group) Observe(ctx context.Context) iter.Seq2[Ownership, error] {
	return func(yield func(Ownership, error) bool) {
		open := func() *conclavev1.ObserveGroupRequest {
			return &conclavev1.ObserveGroupRequest{Namespace: g.client.namespaceAddress(), Name: g.name, Of: uint32(narrow(max(g.of, 0)))}
		}
		// A new stream repeats all owners. A recreated cluster repeats tokens, but not leases.
		shown := make(map[uint32][2]int64)
		err := call.Follow(ctx, g.client.calls, (*call.Streams).ObserveGroup, open, func(res *conclavev1.ObserveGroupResponse) bool {
			for _, owner := range res.GetOwners() {
				for _, r := range owner.GetPartitions() {
					now := [2]int64{owner.GetLeaseId(), r.GetToken()}
					for number := r.GetFirst(); number <= r.GetLast(); number++ {
						if before, known := shown[number]; known && before == now {
							continue
						}
						if shown[number] = now; !yield(Ownership{int(number), ownerFrom(owner, r.GetToken())}, nil) {
							return false
						}
					}
				}
			}
			return true
		})
		if err != nil {
			yield(Ownership{}, withOp(err, "observe group %q", g.name))
		}
	}
}

func ownerFrom(owner *conclavev1.PartitionOwner, token int64) *PartitionOwner {
	if owner.GetLeaseId() == 0 {
		return nil
	}
	return &PartitionOwner{string(valueBytes(owner.GetValue())), Token(token), LeaseID(owner.GetLeaseId()), cardFrom(owner.GetCard())}
}
