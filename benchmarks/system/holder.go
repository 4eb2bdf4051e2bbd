package system

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/internal/pause"
)

// HolderCommand is the first argument with which this program is a Holder. The second is for RunHolder.
const HolderCommand = "hold"

// Holdings is what a Holder takes, each grant in a session of its own.
type Holdings struct {
	Grant Grant
	// The grants are named by Count numbers from First on.
	First, Count int
	TTL          time.Duration
	// Grace is Conclave's release_on_disconnect.
	Grace time.Duration
	// Interval is the time between the starts of two sessions.
	Interval time.Duration
}

type holderOrder struct {
	Holdings
	System, Certificates string
	Endpoints            []string
}

// Holder is a client process that a workload kills or pauses.
type Holder struct {
	*os.Process
	cmd     *exec.Cmd
	input   io.Writer
	replies *bufio.Reader
}

// StartHolder returns a process that has taken its grants. The caller must call Close.
func (c *Cluster) StartHolder(ctx context.Context, holdings Holdings) (*Holder, error) {
	order := holderOrder{Holdings: holdings, System: c.System(), Endpoints: c.Endpoints()}
	if p, ok := c.system.(Production); ok {
		order.System, order.Certificates = p.System.Name(), p.Dir
	}
	self, err1 := os.Executable()
	encoded, err2 := json.Marshal(order)
	cmd := exec.CommandContext(ctx, self, HolderCommand, string(encoded))
	cmd.Stderr = os.Stderr
	input, err3 := cmd.StdinPipe()
	output, err4 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return nil, err
	}
	endWithParent(cmd)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	h := &Holder{Process: cmd.Process, cmd: cmd, input: input, replies: bufio.NewReader(output)}
	if _, err := h.Lost(); err != nil {
		h.Close()
		return nil, err
	}
	return h, nil
}

// Lost returns how many of its sessions the process has lost.
func (h *Holder) Lost() (sessions int, err error) {
	if _, err = fmt.Fprintln(h.input); err == nil {
		_, err = fmt.Fscanln(h.replies, &sessions)
	}
	if err != nil {
		return 0, fmt.Errorf("the holder does not respond: %w", err)
	}
	return sessions, nil
}

// Close kills the process, if it still runs, and waits for it.
func (h *Holder) Close() {
	_ = h.Kill()
	_ = h.cmd.Wait() // it reports the signal
}

// Pause stops processes for a while.
func Pause(ctx context.Context, holders []*Holder, d time.Duration) error {
	signal := func(s os.Signal) (err error) {
		for _, h := range holders {
			err = errors.Join(err, h.Signal(s))
		}
		return err
	}
	err := signal(syscall.SIGSTOP)
	pause.For(ctx, d)
	return errors.Join(err, signal(syscall.SIGCONT))
}

// RunHolder is the process of a Holder. It responds to each line of its input, until that ends.
func RunHolder(ctx context.Context, encoded string) error {
	var order holderOrder
	if err := json.Unmarshal([]byte(encoded), &order); err != nil {
		return err
	}
	i := slices.IndexFunc(All(), func(s System) bool { return s.Name() == order.System })
	if i < 0 {
		return fmt.Errorf("unknown system %q", order.System)
	}
	sys := All()[i]
	if order.Certificates != "" {
		sys = Production{Secured{System: sys, Dir: order.Certificates}}
	}
	client, err := sys.Dial(ctx, order.Endpoints)
	if err != nil {
		return err
	}
	sessions := make([]Session, order.Count)
	var taking errgroup.Group
	taking.SetLimit(64)
	for i := range sessions {
		taking.Go(func() (err error) {
			if sessions[i], err = OpenSession(ctx, client, order.TTL, order.Grace); err != nil {
				return err
			}
			return order.Grant.Take(ctx, sessions[i], fmt.Sprint(order.First+i))
		})
		pause.For(ctx, order.Interval)
	}
	if err := taking.Wait(); err != nil {
		return err
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(CountLost(sessions))
	}
	return nil
}
