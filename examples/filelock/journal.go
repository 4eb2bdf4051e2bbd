package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"

	conclave "github.com/conclavehq/conclave/sdk"
)

// errStale means that the file has seen a newer token.
var errStale = errors.New("rejected by the file")

// journal is the shared file: a counter that knows nothing of Conclave but
// compares tokens. Each write appends a line in one step, e.g. "token 7 count 3".
// A line does not count if an earlier one has a newer token, so a worker that has
// lost the mutex cannot change the counter, however late it writes.
type journal string

// open records a new token in the file, "token 7", and reads the counter. From
// then on, no older token can change what was read.
func (j journal) open(token conclave.Token) (count int, err error) {
	return j.add(fmt.Sprintf("token %d", token))
}

// write sets the counter, or returns errStale.
func (j journal) write(token conclave.Token, count int) error {
	_, err := j.add(fmt.Sprintf("token %d count %d", token, count))
	return err
}

func (j journal) add(line string) (count int, err error) {
	f, err := os.OpenFile(string(j), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return 0, err
	}
	_, err = f.WriteString(line + "\n")
	if err := errors.Join(err, f.Close()); err != nil {
		return 0, err
	}
	return j.read(line)
}

// read returns the counter, or errStale if the line just added does not count.
func (j journal) read(added string) (count int, err error) {
	f, err := os.Open(string(j))
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }()
	var newest conclave.Token
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		var token conclave.Token
		var next int
		found, _ := fmt.Sscanf(lines.Text(), "token %d count %d", &token, &next)
		switch {
		case token < newest && lines.Text() == added:
			return 0, fmt.Errorf("%w: it has seen token %d", errStale, newest)
		case token < newest:
			continue
		case found == 2:
			count = next
		}
		newest = token
	}
	return count, lines.Err()
}
