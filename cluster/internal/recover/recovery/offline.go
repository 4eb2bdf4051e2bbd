package recovery

import (
	"math"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// offlineLog applies entries to a machine that no log has.
type offlineLog struct {
	machine replica.Machine
	results []*logv1.Result // of the last entry
	epoch   uint64
	last    uint64
	format  uint32 // that all nodes know
}

// open sets the log's machine to a new one, which is not opened yet.
func (w *offlineLog) open(opts *Options, shard, id uint64, dir string, existing bool) replica.Machine {
	w.machine = opts.NewMachine(replica.MachineConfig{
		Shard: shard, Replica: id, Dir: dir, Existing: existing, Log: opts.Log,
		Results: func(_ uint64, results []*logv1.Result) { w.results = results },
	})
	return w.machine
}

// claim returns the command that begins the epoch.
func (w *offlineLog) claim() *logv1.Command {
	return &logv1.Command{Body: &logv1.Command_ClaimEpoch{ClaimEpoch: &logv1.ClaimEpoch{Epoch: w.epoch}}}
}

// apply applies commands as one entry. It fails if one of them is rejected.
func (w *offlineLog) apply(commands ...*logv1.Command) ([]*logv1.Result, error) {
	for _, command := range commands {
		command.Rights = math.MaxUint64 // no user asks for this
	}
	w.last++
	encoded := entry.Append(nil, &logv1.Header{Epoch: w.epoch, ClockMs: w.machine.Clock(), Format: entry.HeaderFormat(w.format)}, commands...)
	if _, err := w.machine.Update([]dbsm.Entry{{Index: w.last, Cmd: encoded}}); err != nil {
		return nil, err
	}
	for _, result := range w.results {
		if refusal := result.GetRefusal(); refusal != nil {
			return nil, &api.RefusedError{Refusal: refusal}
		}
	}
	return w.results, nil
}
