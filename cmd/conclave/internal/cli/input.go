package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/fileutil"
)

// ReadStdin reads all of standard input.
func (a *App) ReadStdin(ctx context.Context) (string, error) {
	data, err := io.ReadAll(Interruptible(ctx, a.in))
	if err != nil {
		return "", fmt.Errorf("cannot read standard input: %w", err)
	}
	return string(data), nil
}

// interruptible is the reader that Interruptible returns.
type interruptible struct {
	ctx context.Context
	io.Reader
}

// Interruptible returns a reader whose Read returns when ctx is done, so that Ctrl-C works while
// the program waits for a terminal or a pipe.
func Interruptible(ctx context.Context, r io.Reader) io.Reader { return interruptible{ctx, r} }

func (r interruptible) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err // an abandoned read may still be running
	}
	data := make([]byte, len(p)) // not p, for the same reason
	n, err := UntilDone(r.ctx, func() (int, error) { return r.Reader.Read(data) })
	return copy(p, data[:n]), err
}

// UntilDone returns the result of do, or the error of ctx if ctx is done first. In that case do
// keeps running.
func UntilDone[T any](ctx context.Context, do func() (T, error)) (T, error) {
	var (
		result T
		err    error
		done   = make(chan struct{})
	)
	go func() {
		defer close(done)
		result, err = do()
	}()
	select {
	case <-done:
		return result, err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

// Interactive reports whether all standard streams are terminals, so that a person can answer a question.
func (a *App) Interactive() bool {
	return output.IsTerminal(a.in) && output.IsTerminal(a.out) && output.IsTerminal(a.stderr)
}

// Confirm asks a question, and reports whether the answer is yes.
func (a *App) Confirm(ctx context.Context, question string) (bool, error) {
	fmt.Fprint(a.stderr, question, " [y/N] ")
	answer := bufio.NewScanner(Interruptible(ctx, a.in))
	if !answer.Scan() || answer.Err() != nil {
		fmt.Fprintln(a.stderr)
		return false, answer.Err()
	}
	text := strings.ToLower(strings.TrimSpace(answer.Text()))
	return text == "y" || text == "yes", nil
}

// ReadNewPassword reads a user's new password: twice from a terminal, otherwise from the first line
// of standard input.
func (a *App) ReadNewPassword(ctx context.Context, name string) (string, error) {
	first, err := a.password(ctx, fmt.Sprintf("New password for %s: ", name))
	if err == nil && first == "" {
		return "", UsageErrorf("a password must not be empty; --no-password adds a user that authenticates with a client certificate")
	}
	if err != nil || !output.IsTerminal(a.in) {
		return first, err
	}
	again, err := a.password(ctx, "Repeat the password: ")
	if err == nil && again != first {
		err = UsageErrorf("the passwords do not match")
	}
	return first, err
}

// password prompts if standard input is a terminal, and otherwise reads its first line.
func (a *App) password(ctx context.Context, prompt string) (string, error) {
	if output.IsTerminal(a.in) {
		return askPassword(ctx, prompt)
	}
	line, err := bufio.NewReader(fileutil.Text(Interruptible(ctx, a.in))).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("cannot read the password: %w", err)
	}
	if strings.Contains(line, "\x00") {
		return "", UsageErrorf("the password %s", fileutil.NotText)
	}
	return strings.TrimRight(line, "\r\n"), nil
}

// askPassword prompts on the controlling terminal, because standard input may carry data.
func askPassword(ctx context.Context, prompt string) (string, error) {
	terminal, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer func() { _ = terminal.Close() }()
	fd := int(terminal.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	fmt.Fprint(terminal, prompt)
	password, err := UntilDone(ctx, func() ([]byte, error) { return term.ReadPassword(fd) })
	if ctx.Err() != nil {
		_ = term.Restore(fd, before) // turn the echo back on
	}
	fmt.Fprintln(terminal)
	return string(password), err
}
