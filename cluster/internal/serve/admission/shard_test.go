package admission

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/model"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// applying is a shard that applies what its gate admits. It has the sessions 1 and 2.
type applying struct {
	*rig
	model *model.State
}

func newApplying(t *testing.T) *applying {
	s := &applying{newRig(t), model.New()}
	s.model.Format = entry.Format
	s.must(unlimited, "grant_lease{lease_id:1 ttl_ms:3600000}; grant_lease{lease_id:2 ttl_ms:3600000}")
	return s
}

func (s *applying) State() replica.State { return modeled{model: s.model} }

type modeled struct {
	replica.Machine
	model *model.State
}

func (m modeled) Query(_ context.Context, q *queryv1.Query) (*queryv1.Answer, error) {
	return m.model.Ask(q), nil
}

func (m modeled) KeyBytes(namespace uint32, key, end []byte) int64 {
	found, _ := m.model.Reader(keys.Namespace(namespace)).Range(&logv1.Range{Key: key, RangeEnd: end})
	return int64(found.SizeVT())
}

// parse decodes a command in the text format. $rev is the current revision.
func (s *applying) parse(text string) *logv1.Command {
	s.t.Helper()
	text = strings.ReplaceAll(text, "$rev", fmt.Sprint(s.model.Reader(1).Revision()))
	return (&candidate{encoded: encode(s.t, "namespace_id:1 "+text)}).decode()
}

// apply returns the gate's rejection of a command, or else applies it, which must succeed. Only ExpireTimers
// advances the clock.
func (s *applying) apply(reached levels, command *logv1.Command) (*logv1.Result, error) {
	s.t.Helper()
	encoded, err := command.MarshalVT()
	if err != nil {
		s.t.Fatal(err)
	}
	c := candidate{encoded: encoded}
	if err := (&batch{gate: s.Gate, to: s, nodes: nodes{levels: reached, spare: ampleSpare}}).check(&c); err != nil {
		return nil, err
	}
	if format := entry.MarksOf(c.encoded).Format; format > s.model.Format {
		s.t.Fatalf("the gate logs a command of format %d", format)
	}
	clock := s.model.Clock()
	if command.GetExpireTimers() != nil {
		clock += 2000
	}
	result, _ := s.model.Apply((&candidate{encoded: c.encoded}).decode(), clock, 1<<40)
	if result.GetRefusal() != nil {
		s.t.Fatalf("%.100s: %v", command, result.GetRefusal())
	}
	return result, nil
}

// must applies commands, which are separated by semicolons, and returns the last result.
func (s *applying) must(reached levels, commands string) (last *logv1.Result) {
	s.t.Helper()
	for text := range strings.SplitSeq(commands, "; ") {
		if text == "" {
			continue
		}
		var err error
		if last, err = s.apply(reached, s.parse(text)); err != nil {
			s.t.Fatalf("%s: %v", text, err)
		}
	}
	return last
}

// size returns the bytes of the records on disk, including the current keys, and of those in memory.
func (s *applying) size() (disk, memory int) {
	for table := range keys.Table(255) {
		for _, r := range s.model.Records(1, table) {
			if keys.Where(table) != keys.Derived {
				disk += len(r.Key) + len(r.Value)
			}
			if keys.Where(table) != keys.Cold {
				memory += len(r.Key) + len(r.Value)
			}
		}
	}
	return disk + int(s.State().KeyBytes(1, []byte{0}, []byte{0})), memory
}
