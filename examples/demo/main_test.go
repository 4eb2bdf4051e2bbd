package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"regexp"
	"testing"
)

// The tests in test/e2e/console check what the console shows of the demo.
func TestPrintsTheConsolesURL(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	output, stdout := io.Pipe()
	ended := make(chan error)
	go func() {
		err := run(ctx, nil, stdout)
		stdout.Close()
		ended <- err
	}()
	status, url := 0, regexp.MustCompile(`http\S+/console/`)
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if found := url.FindString(lines.Text()); found != "" {
			if res, err := http.Get(found); err == nil {
				status = res.StatusCode
				res.Body.Close()
			}
			cancel()
		}
	}
	if err := <-ended; err != nil || status != http.StatusOK {
		t.Errorf("the console's status is %d; the demo ended with %v", status, err)
	}
}
