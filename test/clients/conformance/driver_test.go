package conformance

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// fields are those of a request to a driver.
type fields map[string]any

// message is a driver's response or event.
type message struct {
	ID                    int
	Event, Error, Message string
	Key, Value            string
	Outcome, Loss         string
	Token, Revision, Job  int64
	Attempt               int
	Held, Ran, Completed  bool
	Rejected              bool
	IDs, Attributes       []string
	Headers               map[string]string

	arrived time.Time
}

// driver is a running driver. It is safe for concurrent use.
type driver struct {
	cmd    *exec.Cmd
	exited chan struct{}

	writing sync.Mutex
	input   io.WriteCloser
	// output is the driver's end of its standard output, to which mark writes too.
	output *os.File

	mu     sync.Mutex // protects the fields below
	lastID int
	// formerID is the last request of an earlier case. spent is set by a request after which no further case may follow.
	formerID int
	spent    bool
	messages map[int][]message
	events   []message     // all so far, in the order of the pipe
	changed  chan struct{} // closed at the next message
	log      bytes.Buffer
	stderr   bytes.Buffer
}

// startDriver starts a driver that ends with the test.
func startDriver(t *testing.T, start command, env []string) *driver {
	d := launchDriver(t, start, env)
	t.Cleanup(d.kill)
	return d
}

// launchDriver starts a driver that the caller must kill.
func launchDriver(t *testing.T, start command, env []string) *driver {
	t.Helper()
	d := &driver{cmd: start(), exited: make(chan struct{}), messages: make(map[int][]message), changed: make(chan struct{})}
	d.cmd.Env, d.cmd.Stderr, d.cmd.WaitDelay = env, d, time.Second
	// A driver is killed with its process group, because a forked child that hangs keeps the output open.
	d.cmd.SysProcAttr = cmp.Or(d.cmd.SysProcAttr, &syscall.SysProcAttr{Setpgid: true})
	output, written, err := os.Pipe()
	testkit.Must(t, err)
	d.cmd.Stdout, d.output = written, written
	d.input, err = d.cmd.StdinPipe()
	testkit.Must(t, err)
	testkit.Must(t, d.cmd.Start())
	go func() {
		d.note("exit", fmt.Append(nil, errors.Join(d.cmd.Wait(), written.Close())))
	}()
	go func() {
		defer close(d.exited)
		lines := bufio.NewScanner(output)
		for lines.Buffer(nil, 4<<20); lines.Scan(); {
			d.receive(lines.Bytes())
		}
		d.note("end", fmt.Append(nil, errors.Join(lines.Err(), output.Close())))
	}()
	return d
}

func (d *driver) kill() {
	_ = syscall.Kill(-d.cmd.Process.Pid, syscall.SIGKILL) // it may have exited
	<-d.exited
}

// Write takes the driver's standard error.
func (d *driver) Write(b []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return io.MultiWriter(&d.log, &d.stderr).Write(b)
}

// wrote reports whether the driver's standard error contains a text.
func (d *driver) wrote(text string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return strings.Contains(d.stderr.String(), text)
}

func (d *driver) note(what string, line []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fmt.Fprintf(&d.log, "%s %s %.300s\n", time.Now().Format("05.000"), what, line)
}

// transcript returns the end of the conversation.
func (d *driver) transcript() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.log.String()[max(0, d.log.Len()-6000):]
}

func (d *driver) receive(line []byte) {
	m := message{arrived: time.Now()}
	if d.note("out", line); json.Unmarshal(line, &m) != nil {
		d.note("invalid", line)
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if m.ID != 0 && m.ID <= d.formerID {
		return
	}
	d.messages[m.ID] = append(d.messages[m.ID], m)
	if m.Event != "" {
		d.events = append(d.events, m)
	}
	close(d.changed)
	d.changed = make(chan struct{})
}

// mark adds an event of the test to the driver's own. It fails if the driver has exited.
func (d *driver) mark(event string) error {
	_, err := fmt.Fprintf(d.output, "{\"id\":0,\"event\":%q}\n", event)
	return err
}

// position returns the index of the first event of a kind whose message contains a text, or -1.
func (d *driver) position(event, text string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.IndexFunc(d.events, func(m message) bool { return m.Event == event && strings.Contains(m.Message, text) })
}

// state returns the state of the process, such as "T" if it is stopped, or "Z" once it has exited.
func (d *driver) state() string {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", d.cmd.Process.Pid))
	if err != nil {
		return "Z"
	}
	return string(stat[bytes.LastIndexByte(stat, ')')+2:][:1])
}

// send starts a request, and returns its ID.
func (d *driver) send(op string, with fields) (int, error) {
	d.mu.Lock()
	d.lastID++
	d.spent = d.spent || spends(op, with)
	request := fields{"id": d.lastID, "op": op}
	d.mu.Unlock()
	for name, value := range with {
		switch request[name] = value; value := value.(type) {
		case time.Duration:
			request[name] = value.Milliseconds()
		case *operation:
			request[name] = value.id
		}
	}
	line, err := json.Marshal(request)
	if err != nil {
		return 0, err
	}
	d.note("in ", line)
	d.writing.Lock()
	defer d.writing.Unlock()
	_, err = d.input.Write(append(line, '\n'))
	return request["id"].(int), err
}

// take removes a request's next event of a kind, or with "" its response. If there is none, it returns a
// channel that is closed at the next message.
func (d *driver) take(id int, event string) (message, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.IndexFunc(d.messages[id], func(m message) bool { return m.Event == event })
	if i < 0 {
		return message{}, d.changed
	}
	m := d.messages[id][i]
	d.messages[id] = slices.Delete(d.messages[id], i, i+1)
	return m, nil
}
