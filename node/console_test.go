package node_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/node"
)

func TestConsoleFlag(t *testing.T) {
	for _, on := range []bool{true, false} {
		s := settings(t)
		s.Console = on
		n := startWith(t, node.Options{Settings: s, Log: zerolog.Nop()})
		for _, path := range []string{"/console/", "/console"} {
			if code, body := get(t, n.URLs()[0]+path); (code == http.StatusOK) != on || strings.Contains(body, "<script") != on {
				t.Errorf("--console=%v: %s has status %d: %s", on, path, code, body)
			}
		}
		if err := n.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
