package seed

import (
	"errors"
	"fmt"
	"io"

	"github.com/lni/dragonboat/v4/statemachine"
)

// Grow fills an empty state machine with a snapshot, and closes it after then, which may
// apply entries. It returns the index of the last entry in the state, as another machine on
// the same directory finds it. Without a snapshot, it continues the state that the machine has.
func Grow(open func() statemachine.IOnDiskStateMachine, snapshot io.Reader, then func(statemachine.IOnDiskStateMachine) error) (uint64, error) {
	never := make(chan struct{})
	machine := open()
	index, err := machine.Open(never)
	if err == nil && snapshot != nil && index != 0 {
		err = fmt.Errorf("the state is not empty: it is at entry %d", index)
	}
	if err == nil && snapshot != nil {
		err = machine.RecoverFromSnapshot(snapshot, never)
	}
	if err == nil {
		err = then(machine)
	}
	if err == nil {
		err = machine.Sync()
	}
	if err := errors.Join(err, machine.Close()); err != nil {
		return 0, err
	}
	machine = open()
	index, err = machine.Open(never)
	return index, errors.Join(err, machine.Close())
}
