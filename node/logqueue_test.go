package node

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// Promise N1: an output that blocks delays the node once, and later gets the first lines and the number of the others.
func TestBlockedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lines = 3000
		from, to := io.Pipe()
		logger := testkit.Value(NewLogger(config.Default(), to))(t)
		began := time.Now()
		for i := range lines {
			logger.Info().Int("n", i).Msg(strings.Repeat("x", 1000))
		}
		if waited := time.Since(began); waited != logPatience {
			t.Errorf("logging took %s", waited)
		}
		read, kept := bufio.NewScanner(from), 0
		for read.Scan() && strings.Contains(read.Text(), fmt.Sprintf(`"n":%d,`, kept)) {
			kept++
		}
		testkit.Must(t, read.Err())
		if kept < 900 || kept > 1100 || !strings.Contains(read.Text(), fmt.Sprintf(`"lines":%d,`, lines-kept)) {
			t.Errorf("after %d lines: %.200s", kept, read.Text())
		}
	})
}

func TestLinesAreWrittenBeforeTheCallReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		logger := testkit.Value(NewLogger(config.Default(), &out))(t)
		if logger.Error().Msg("exiting"); !strings.Contains(out.String(), "exiting") {
			t.Errorf("the log has %q", out.String())
		}
	})
}
