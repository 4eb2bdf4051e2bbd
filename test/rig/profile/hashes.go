package profile

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// EqualHashes returns an error unless the replicas of each shard have the same hash. A replica that catches
// up can be aside, or skip the index of the comparison, which is then repeated until ctx is done.
func (c *Cluster) EqualHashes(ctx context.Context) error {
	for {
		shards, err := c.Root.CompareHashes(ctx)
		if err != nil {
			return err
		}
		for _, shard := range shards {
			if shard.Equal {
				continue
			}
			if !onlySkipped(shard) {
				return fmt.Errorf("the replicas differ: %+v", shard)
			}
			err = fmt.Errorf("a replica has no hash: %+v", shard)
		}
		if err == nil || !pause.For(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// onlySkipped reports whether a replica is aside or has skipped the index, and all others have the same hash.
func onlySkipped(shard conclave.ShardHashes) (skipped bool) {
	hash := ""
	for _, r := range shard.Replicas {
		switch {
		case strings.Contains(r.Problem, "no hash for that index"), strings.Contains(r.Problem, "is not current"):
			skipped = true
		case r.Problem != "", hash != "" && r.Hash != hash:
			return false
		default:
			hash = r.Hash
		}
	}
	return skipped
}
