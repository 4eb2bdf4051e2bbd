package journal

import (
	"context"
	"strings"
	"time"

	"github.com/rs/zerolog"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// At most loggedAtOnce losses are logged in each logPeriod.
const (
	loggedAtOnce = 100
	logPeriod    = 10 * time.Second
)

// loss is an abnormal end.
type loss struct {
	shard     uint64
	namespace uint32
	*logv1.HistoryRecord
}

// logLosses logs the losses of the shards that this node leads, until ctx is done.
func (j *Journal) logLosses(ctx context.Context) {
	log := j.opts.Log.Sample(&zerolog.BurstSampler{Burst: loggedAtOnce, Period: logPeriod})
	for {
		select {
		case l := <-j.losses:
			if j.opts.Leads(l.shard) {
				l.describe(log.Info().Str("namespace", j.opts.Namespace(l.namespace))).Msg("a holder has lost its grant")
			}
		case <-ctx.Done():
			return
		}
	}
}

func (l loss) describe(line *zerolog.Event) *zerolog.Event {
	line = line.Str("kind", strings.ToLower(strings.TrimPrefix(l.Thing.String(), "THING_"))).Str("name", l.Name)
	for _, field := range [][2]string{
		{"instance", l.InstanceId}, {"partitions", FormatPartitions(l.HistoryRecord)},
		{"identity", l.Card.GetIdentity()}, {"host", l.Card.GetHost()}, {"purpose", l.Card.GetPurpose()}, {"user", l.Card.GetUser()},
		{"cause", l.Cause}, {"reason", l.Reason}, {"actor", l.Actor}, {"ended_by", l.User},
	} {
		if field[1] != "" {
			line = line.Str(field[0], field[1])
		}
	}
	return line.Int64("pid", l.Card.GetPid()).Int64("lease", l.LeaseId).Int64("token", l.Token).Int64("waited_ms", l.Card.GetWaitedMs()).
		Time("began", time.UnixMilli(l.Card.GetSinceMs())).Int64("held_ms", l.AtMs-beganMs(l.HistoryRecord))
}
